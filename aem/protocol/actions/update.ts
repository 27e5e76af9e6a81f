import { RoostError, shape } from '../../../overlay/index.ts'
import { placedJobId, submittedIdOf, type JobId } from '../base/index.ts'
import { changesShape, readDescription, type Amendment } from '../jobspec/index.ts'
import { ownsJobsOf, type CheckedStatement } from '../model/index.ts'

const updateBody = shape.record({ jobId: placedJobId, revision: shape.integer(1), changes: changesShape })

/** Parses the signed body of an update, or throws `MESSAGE_MALFORMED` or `EXPRESSION_MALFORMED`. */
export function readUpdate(value: unknown): Amendment & { readonly jobId: JobId } {
  const update = updateBody(value, 'wish')
  const { where } = update.changes
  if (where !== undefined) readDescription({ run: 'true', where })
  return update
}

/** Returns the amendment in an update. Throws `DENIED` unless the owner signed it for this job or its array. */
export function amendmentFor(
  checked: CheckedStatement,
  job: { readonly jobId: JobId; readonly owner: string },
): Amendment {
  const { jobId, ...amendment } = readUpdate(checked.body)
  if ([job.jobId, submittedIdOf(job.jobId)].includes(jobId) && ownsJobsOf(checked, job.owner)) return amendment
  throw new RoostError('DENIED', "the update was not signed by the job's owner for this job")
}
