import type { CommandContext } from '../../../overlay/contract/index.ts'
import { JOBS_LISTED_DEFAULT, JOBS_LISTED_MAX } from '../../service/http/index.ts'
import type { JobList } from '../../service/index.ts'
import { requestJson } from '../../client/index.ts'
import { ownIdOf } from '../own-runs.ts'

/**
 * Lists jobs. If the default limit cuts the list, the caller's older jobs are added, because programs take a job that
 * is no longer listed to have ended.
 */
export async function listJobs(client: CommandContext, query: URLSearchParams): Promise<JobList> {
  const list = await requestJson<JobList>(client, `/jobs?${query}`)
  const isCut = !list.isWhole && list.jobs.length >= JOBS_LISTED_DEFAULT
  if (!isCut || query.has('limit') || query.has('user')) return list
  const user = await ownIdOf(client)
  if (!user) return list
  const ownQuery = new URLSearchParams([...query, ['user', user], ['limit', String(JOBS_LISTED_MAX)]])
  const own = await requestJson<JobList>(client, `/jobs?${ownQuery}`)
  const jobs = new Map([...list.jobs, ...own.jobs].map((job) => [job.id, job]))
  const unreached = new Map([...list.unreached, ...own.unreached].map((one) => [one.node, one]))
  return {
    ...own,
    ...list,
    jobs: [...jobs.values()].toSorted((one, other) => other.submittedAtMs - one.submittedAtMs),
    unreached: [...unreached.values()],
  }
}
