import type { Host, SignedStatement } from '../../../overlay/contract/index.ts'
import { RoostError, shape, type PeerId, type Plain } from '../../../overlay/index.ts'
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
}

const sendBody = shape.record({
  controller: shape.peerId,
  sha256: shape.text(64),
  job: shape.optional(shape.text(STATEMENT_BYTES_MAX)),
})

/** Verifies a job's submission with its update, or a request to send its folder. */
export function verifyPermit(
  signed: NonNullable<Plain>,
  update: SignedJob['update'],
  { check, host }: { readonly check: CheckStatement; readonly host: Host },
): Permit {
  if ((signed as unknown as SignedStatement).statement.action === SUBMIT_ACTION)
    return permitOf(verifyJob({ statement: signed, update }, { check, crypto: host.runtime.crypto }))
  const { owner, body } = check(signed, SEND_FOLDER_ACTION, { fresh: false })
  const { controller, sha256, job } = sendBody(body, 'statement')
  return { statement: encodeStatement(signed), owner, sha256: requireHash(sha256), origin: controller, job }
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
