import type { Host, SignedStatement } from '../../../overlay/contract/index.ts'
import { RoostError, shape, STATEMENT_AGE_MS_MAX, type PeerId, type Plain } from '../../../overlay/index.ts'
import {
  readDescription,
  STATEMENT_BYTES_MAX,
  SUBMIT_ACTION,
  type CheckStatement,
  type PrivateJob,
} from '../../protocol/index.ts'
import { encodeStatement } from '../http/index.ts'
import { isSha256, SEND_FOLDER_ACTION } from '../../data/folders/index.ts'
import { verifyJob, type SignedJob } from '../keepers/index.ts'
import type { SignedSnapshot } from './replication.ts'

/** What a verified request allows. */
export interface Permit extends SignedSnapshot {
  readonly origin: PeerId
  /** The job that the owner is about to submit, as JSON. */
  readonly job?: string | undefined
  /** Set if the owner asks to read the snapshot. Such a request expires. */
  readonly isForReading?: boolean | undefined
}

const sendBody = shape.record({
  controller: shape.peerId,
  sha256: shape.text(64),
  job: shape.optional(shape.text(STATEMENT_BYTES_MAX)),
  isForReading: shape.optional(shape.boolean),
})

/** Verifies a job's submission with its update, or a request to send its folder. */
export function verifyPermit(
  signed: NonNullable<Plain>,
  update: SignedJob['update'],
  { check, host }: { readonly check: CheckStatement; readonly host: Host },
): Permit {
  if ((signed as unknown as SignedStatement).statement.action === SUBMIT_ACTION)
    return permitOf(verifyJob({ statement: signed, update }, { check, crypto: host.runtime.crypto }))
  const { owner, body, isCountersigned } = check(signed, SEND_FOLDER_ACTION, { fresh: false })
  const { controller: origin, sha256, job, isForReading } = sendBody(body, 'statement')
  if (isForReading && isCountersigned) throw new RoostError('DENIED', "a job may not read its owner's folders")
  const ageMs = host.runtime.wallMs - (signed as unknown as SignedStatement).statement.atMs
  if (isForReading && ageMs > STATEMENT_AGE_MS_MAX)
    throw new RoostError('STATEMENT_STALE', 'the signed request has expired')
  return { statement: encodeStatement(signed), owner, sha256: requireHash(sha256), origin, job, isForReading }
}

export function permitOf(submitted: SignedJob): Permit {
  const { statement, owner, controller: origin, description } = submitted
  const sha256 = requireHash(description.stage.snapshot?.sha256)
  return { statement: encodeStatement(statement), owner, sha256, origin, submitted }
}

/** Returns the job that decides which nodes may have a snapshot, or undefined if the request describes none. */
export function jobOf({ owner, origin: controller, submitted, job }: Permit): PrivateJob | undefined {
  if (job === undefined) return submitted
  try {
    return { owner, controller, description: readDescription(JSON.parse(job)) }
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', "the signed request's `job` is not a job description in JSON", { cause })
  }
}

function requireHash(value: unknown): string {
  if (isSha256(value)) return value
  throw new RoostError('MESSAGE_MALFORMED', 'the signed request does not name a snapshot')
}
