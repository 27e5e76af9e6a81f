import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { readDescription, submittedIdOf, type JobDescription, type JobFields } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { readingHeaders, requestJson, shortId, showJob, withUpdates, refuseChild } from '../../client/index.ts'

/** One of the user's jobs, as it was submitted and then updated. */
export interface PastJob {
  /** The job or array element that the user named. */
  readonly job: Job
  /** The id of the job or of the whole array. */
  readonly id: string
  readonly raw: JobFields
  readonly description: JobDescription
}

export async function fetchPastJob(context: CommandContext, name: string): Promise<PastJob> {
  const job = await showJob(context, name)
  const id = submittedIdOf(job.id)
  if (!job.description) throw new RoostError('DENIED', `only its owner may rerun job ${shortId(id)}`)
  const submitted = await requestJson<JobFields>(context, `/jobs/${id}/description`, {
    headers: await readingHeaders(context, id),
  })
  const raw = withUpdates(submitted, job)
  const description = readDescription(raw)
  refuseChild(description)
  if (description.reserve || description.attached)
    throw new RoostError(
      'USAGE',
      `${shortId(id)} is ${description.reserve ? 'a reservation' : 'an attached process'}, so it has no command to repeat`,
    )
  return { job, id, raw, description }
}
