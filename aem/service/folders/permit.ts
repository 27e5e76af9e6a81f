import type { Host, SignedStatement } from '../../../overlay/contract/index.ts'
import { RoostError, shape, type PeerId, type Plain } from '../../../overlay/index.ts'
import {
  jobIdOf,
  readDescription,
  STATEMENT_BYTES_MAX,
  SUBMIT_ACTION,
  VerifiedSubmission,
  type CheckStatement,
} from '../../protocol/index.ts'
import { encodeStatement } from '../http/index.ts'
import { isSha256, SEND_FOLDER_ACTION } from '../../data/folders/index.ts'
import type { PlannedJob } from './prefetch.ts'
import type { SignedSnapshot } from './replication.ts'

/** What a verified request allows. */
export interface Permit extends SignedSnapshot {
  readonly origin: PeerId
  /** The manifest version that a submission declares. */
  readonly version?: number
  /** The job that the owner is about to submit, as JSON. */
  readonly job?: string | undefined
}

const sendBody = shape.record({
  controller: shape.peerId,
  sha256: shape.text(64),
  job: shape.optional(shape.text(STATEMENT_BYTES_MAX)),
})

/** Verifies a job's submission, or a request to send its folder. */
export function verifyPermit(
  signed: NonNullable<Plain>,
  { check, host }: { readonly check: CheckStatement; readonly host: Host },
): Permit {
  const statement = encodeStatement(signed)
  if ((signed as unknown as SignedStatement).statement.action === SUBMIT_ACTION) {
    const { owner, submission } = VerifiedSubmission.verify(signed, check)
    const { sha256, version = 1 } = submission.description.stage.snapshot ?? {}
    const jobId = jobIdOf(signed, host.runtime.crypto)
    return { statement, owner, sha256: requireHash(sha256), version, origin: submission.controller, jobId }
  }
  const { owner, body } = check(signed, SEND_FOLDER_ACTION, { fresh: false })
  const { controller, sha256, job } = sendBody(body, 'statement')
  return { statement, owner, sha256: requireHash(sha256), origin: controller, job }
}

export function plannedJobOf({ owner, job = '' }: Permit): PlannedJob {
  try {
    return { owner, description: readDescription(JSON.parse(job)) }
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', "the signed request's `job` is not a job description in JSON", { cause })
  }
}

function requireHash(value: unknown): string {
  if (isSha256(value)) return value
  throw new RoostError('MESSAGE_MALFORMED', 'the signed request does not name a snapshot')
}
