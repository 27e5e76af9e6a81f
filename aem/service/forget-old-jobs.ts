import type { Log } from '../../overlay/contract/index.ts'
import type { JobId, JobStore, JobView } from '../protocol/index.ts'
import { expired, JOB_RETENTION, type Ended } from '../store/index.ts'

/**
 * Removes ended jobs beyond their count and age, oldest first, with their input files. At the start of the daemon, before
 * anybody reads them. A log that cannot be read is left for who looks into it.
 */
export async function forgetOldJobs(jobs: JobStore, { wallMs, log }: { wallMs: number; log: Log }): Promise<void> {
  const ended: Ended<string>[] = []
  for (const jobId of await jobs.list()) {
    try {
      const last = (await jobs.read(jobId, 1)).at(-1)
      if (last?.type === 'ended') ended.push({ id: jobId, endedAtMs: last.atMs })
    } catch (error) {
      log.error({ job: jobId, error }, 'failed to read job log')
    }
  }
  const removals = expired(ended, JOB_RETENTION, wallMs).map((jobId) =>
    jobs.remove(jobId).catch((error: unknown) => log.warn({ job: jobId, error }, 'failed to remove expired job')),
  )
  await Promise.all(removals)
}

/** Of jobs that have ended, those that their controller is to let go. */
export function expiredJobs(jobs: readonly JobView[], wallMs: number): readonly JobId[] {
  const ended = jobs.map(({ id, endedAtMs = 0 }) => ({ id, endedAtMs }))
  return expired(ended, JOB_RETENTION, wallMs)
}
