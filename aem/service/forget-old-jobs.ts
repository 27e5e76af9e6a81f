import type { Log } from '../../overlay/contract/index.ts'
import { awaitsFetch, upToEnd, viewOf, type JobId, type JobStore, type JobView } from '../protocol/index.ts'
import { expired, JOB_RETENTION, type Ended } from '../store/index.ts'

type WrittenBody = { readonly description?: Pick<JobView['description'], 'parent'> }

/**
 * Removes finished jobs that exceed the retention limits, oldest first, together with their input files. Call it at
 * start-up, before the jobs are loaded. Unreadable logs are left in place for inspection.
 */
export async function forgetOldJobs(jobs: JobStore, { wallMs, log }: { wallMs: number; log: Log }): Promise<void> {
  const ended: Ended<string>[] = []
  const unfinished = new Set<JobId>()
  const parents = new Map<JobId, JobId | undefined>()
  for (const jobId of await jobs.list()) {
    try {
      const events = await jobs.read(jobId, 1)
      const [first, last] = [events[0], upToEnd(events).at(-1)]
      if (first?.type === 'submitted')
        parents.set(jobId, (first.body as WrittenBody | undefined)?.description?.parent?.job)
      if (last?.type === 'ended') ended.push({ id: jobId, endedAtMs: last.atMs })
      else unfinished.add(jobId)
    } catch (error) {
      log.error({ job: jobId, error }, 'failed to read job log')
    }
  }
  // While any job of a family may submit more, all of them count against its limit.
  const rootOf = (id: JobId): JobId => parents.get(id) ?? id
  const growing = new Set([...unfinished].map(rootOf))
  const removable = ended.filter(({ id }) => !growing.has(rootOf(id)))
  const remove = async (jobId: JobId): Promise<void> => {
    if (!awaitsFetch(viewOf(await jobs.read(jobId, 1))?.results, wallMs)) await jobs.remove(jobId)
  }
  const removals = expired(removable, JOB_RETENTION, wallMs).map((jobId) =>
    remove(jobId).catch((error: unknown) => log.warn({ job: jobId, error }, 'failed to remove expired job')),
  )
  await Promise.all(removals)
}

/** Returns the finished jobs that exceed the controller's retention limits. A job stays while its files await a fetch. */
export function expiredJobs(jobs: readonly JobView[], wallMs: number): readonly JobId[] {
  const ended = jobs.map(({ id, endedAtMs = 0 }) => ({ id, endedAtMs }))
  const awaiting = new Set(jobs.flatMap(({ id, results }) => (awaitsFetch(results, wallMs) ? id : [])))
  return expired(ended, JOB_RETENTION, wallMs).filter((id) => !awaiting.has(id))
}
