import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { REPLICATED_STATEMENT_BYTES_MAX, plainBytes, type JobId } from '../base/index.ts'
import type { JobEvent, JobView } from '../model/index.ts'
import type { JobStore } from '../ports/index.ts'
import type { LogHost, ControllerHost } from './group.ts'
import type { LocalJobStore } from './local-store.ts'
import type { OwnLogGroup } from './own-group.ts'
import { inAppends } from './replicated-log.ts'

/** How many jobs are moved to the replicated log at once. */
const MOVING_COUNT_MAX = 64

interface MoveDependencies {
  readonly host: LogHost
  readonly agent: ControllerHost
  readonly localJobs: LocalJobStore
  readonly jobLogs: JobStore
  readonly archive: (jobId: JobId, log: readonly JobEvent[]) => Promise<void>
}

/** Throws if an unfinished job is too large to replicate, as one from before replication was enabled can be. */
export async function requireReplicable(localJobs: LocalJobStore, unfinished: readonly JobView[]): Promise<void> {
  for (const { id } of unfinished) {
    const [first] = await localJobs.read(id, 1)
    if (
      first?.type === 'submitted' &&
      plainBytes(first.statement!, REPLICATED_STATEMENT_BYTES_MAX) > REPLICATED_STATEMENT_BYTES_MAX
    )
      throw new RoostError('MESSAGE_TOO_LARGE', `job ${id} is too large to replicate; replication starts after it ends`)
  }
}

/**
 * Moves this node's local jobs into the replicated log, and only then lets other replicas lead. Resumes a move that a
 * crash interrupted.
 */
export async function moveLocalJobs(
  dependencies: MoveDependencies,
  ownGroup: OwnLogGroup,
  jobLog: JobStore,
): Promise<void> {
  const { jobLogs, localJobs, host, agent } = dependencies
  // Another leader would run a job that is only partly copied, or that is still in the local store as well.
  if (agent.interim !== undefined) await ownGroup.unshare()
  else if (ownGroup.isShared) return
  await localJobs.close()
  agent.yield(host.self)
  const jobIds = [...(await jobLogs.list())]
  const mover = async (): Promise<void> => {
    try {
      for (let jobId = jobIds.shift(); jobId !== undefined; jobId = jobIds.shift())
        await moveJob(dependencies, jobId, jobLog)
    } catch (thrown) {
      jobIds.length = 0
      throw thrown
    }
  }
  const movers = Array.from({ length: MOVING_COUNT_MAX }, mover)
  // After a failure the interim controller writes to the local logs again, so none may be deleted any more.
  await Promise.allSettled(movers)
  await Promise.all(movers)
  await ownGroup.share()
}

async function moveJob({ jobLogs, archive, host }: MoveDependencies, jobId: JobId, jobLog: JobStore): Promise<void> {
  const there = await jobLog.read(jobId, 1)
  try {
    for (const events of inAppends(await jobLogs.read(jobId, (there.at(-1)?.number ?? 0) + 1)))
      await jobLog.append(jobId, events)
  } catch (error) {
    if (asRoostError(error).code !== 'MESSAGE_TOO_LARGE') throw error
    host.log.warn(
      { job: jobId, error },
      'finished job is too large for the replicated job log and will no longer be listed',
    )
    await archive(jobId, await jobLogs.read(jobId, 1))
    return jobLogs.remove(jobId)
  }
  await jobLogs.remove(jobId)
  host.log.info({ job: jobId }, 'moved job to the replicated job log')
}
