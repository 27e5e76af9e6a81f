import type { JobList } from '../../aem/index.ts'
import type { Api } from './api.ts'
import { JobHandle } from './job-handle.ts'

/** Returns the caller's ended jobs whose files have not been fetched, oldest first. */
export async function listUnfetched(api: Api): Promise<JobHandle[]> {
  const { jobs } = await api.json<JobList>('/jobs', { query: { all: true, runs: true } })
  // Only the caller's newest jobs have `run`.
  const caller = jobs.find(({ run }) => run)?.owner
  return jobs
    .filter(({ owner, parent, endedAtMs }) => owner === caller && !parent && endedAtMs !== undefined)
    .filter(({ results }) => results?.hasFiles && !results.isFetched && results.holders.length > 0)
    .map(({ id }) => new JobHandle(api, id))
    .toReversed()
}
