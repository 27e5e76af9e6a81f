import type { Crypto, Plain } from '../../../overlay/index.ts'
import {
  amend,
  amendmentFor,
  jobIdOf,
  signedNameOf,
  VerifiedSubmission,
  type CheckStatement,
  type JobId,
  type JobView,
  type PrivateJob,
} from '../../protocol/index.ts'
import { decodeStatement, encodeStatement } from '../http/index.ts'

/** Carries a job's latest signed update beside its submission, since an update can change which nodes may keep it. */
const UPDATE_HEADER = 'roost-update'

/** A job as its owner has signed it. */
export interface SignedJob extends Omit<PrivateJob, 'inputs'>, Pick<JobView, 'id' | 'inputs'> {
  readonly statement: NonNullable<Plain>
  readonly update?: NonNullable<Plain> | undefined
}

/** Verifies a submission and an update of it, or of one element. Throws `DENIED` or the errors of `check`. */
export function verifyJob(
  { statement, update }: Pick<SignedJob, 'statement' | 'update'>,
  { check, crypto }: { readonly check: CheckStatement; readonly crypto: Pick<Crypto, 'hash'> },
  elementId?: JobId,
): SignedJob {
  const job = signedJobOf(VerifiedSubmission.verify(statement, check), crypto)
  if (update === undefined) return job
  const checked = check(update, signedNameOf('update'), { fresh: false })
  const amendment = amendmentFor(checked, { jobId: elementId ?? job.id, owner: job.owner })
  return { ...job, update, description: amend(job.description, amendment) }
}

export function signedJobOf(
  { statement, owner, submission }: VerifiedSubmission,
  crypto: Pick<Crypto, 'hash'>,
): SignedJob {
  const { controller, description, inputs } = submission
  return { id: jobIdOf(statement, crypto), statement, owner, controller, description, inputs }
}

export function updateHeaders(update: SignedJob['update']): Record<string, string> {
  return update === undefined ? {} : { [UPDATE_HEADER]: statementText(update) }
}

export function updateIn({ headers }: Request): SignedJob['update'] {
  const text = headers.get(UPDATE_HEADER)
  return text === null ? undefined : statementFromText(text)
}

export function statementText(statement: NonNullable<Plain>): string {
  return Buffer.from(encodeStatement(statement)).toString('base64')
}

export function statementFromText(text: string): NonNullable<Plain> {
  return decodeStatement(Buffer.from(text, 'base64'))
}
