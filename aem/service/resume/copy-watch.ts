import { setImmediate as yieldTurn } from 'node:timers/promises'
import type { Host, MovedResults } from '../../../overlay/contract/index.ts'
import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { isFinal, type JobId } from '../../protocol/index.ts'
import type { SavingJob } from '../http/index.ts'
import type { KnownJobs } from './known-jobs.ts'
import type { SavedStores } from './saved-stores.ts'

/** How many rounds a retiring node waits for a copy to be ordered before it reports the loss. */
export const ROUNDS_MAX = 12
/** How often a node asks a job's controller about it, unless a retirement waits for that. */
const LOOK_UP_MS = 120_000
const JOBS_SHOWN_MAX = 5

interface Dependencies {
  readonly host: Host
  readonly jobs: KnownJobs
  readonly stores: SavedStores
  readonly isNeeded: (job: SavingJob, checkpoint: number) => boolean
  /** Returns whether another node is fetching one of a job's snapshots from this one. */
  readonly isOffering: (jobId: JobId) => boolean
}

interface Watched {
  lookedUpMs: number
  waitedRounds: number
  failure?: string
}

/** Follows the jobs whose snapshots this node keeps, to delete those in time and to say whether the node may leave. */
export class CopyWatch {
  readonly #dependencies: Dependencies
  readonly #jobs = new Map<JobId, Watched>()

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Returns the number of jobs with snapshots here. */
  async round(): Promise<number> {
    const { host, jobs, stores, isNeeded, isOffering } = this.#dependencies
    const held = stores.listCheckpoints()
    for (const jobId of this.#jobs.keys()) if (!held.has(jobId)) this.#jobs.delete(jobId)
    for (const [jobId, checkpoints] of held) {
      const watched = this.#watched(jobId)
      const isBlocking = this.#isGivenUp(host.self) && !this.#isSafe(jobId, checkpoints)
      watched.waitedRounds = isBlocking && !isOffering(jobId) ? watched.waitedRounds + 1 : 0
      const isDue = isBlocking || performance.now() - watched.lookedUpMs >= LOOK_UP_MS
      if (isDue && !isFinal(jobs.get(jobId)?.state ?? 'queued')) {
        watched.lookedUpMs = performance.now()
        delete watched.failure
        await jobs.ask(jobId).catch((thrown: unknown) => (watched.failure = asRoostError(thrown).message))
      }
      const job = jobs.get(jobId)
      if (job && [...checkpoints].some((checkpoint) => !isNeeded(job, checkpoint)))
        await stores
          .collectGarbage(jobId)
          .catch((error: unknown) => host.log.warn({ error }, 'failed to remove a copy'))
      await yieldTurn()
    }
    return held.size
  }

  /** Reports the copies that would be lost with this node. A dry run forgets earlier failures. */
  status({ isDryRun = false } = {}): MovedResults {
    const lost: JobId[] = []
    let pendingCount = 0
    let reason = 'no other machine that could run the job is up and takes one'
    for (const [jobId, checkpoints] of this.#dependencies.stores.listCheckpoints()) {
      const watched = this.#watched(jobId)
      if (isDryRun) watched.waitedRounds = 0
      if (this.#isSafe(jobId, checkpoints)) continue
      if (watched.waitedRounds < ROUNDS_MAX) pendingCount++
      else lost.push(jobId)
      reason = watched.failure ?? reason
    }
    const more = lost.length > JOBS_SHOWN_MAX ? ` and ${lost.length - JOBS_SHOWN_MAX} more` : ''
    const loss = `it may have the only copy of the saved files of ${lost.slice(0, JOBS_SHOWN_MAX).join(', ')}${more}`
    return { pendingCount, losses: lost.length > 0 ? [`${loss} (${reason})`] : [] }
  }

  /** A node that is leaving waits until the log has released it, which shows that another has confirmed its copy. */
  #isSafe(jobId: JobId, held: ReadonlySet<number>): boolean {
    const { host, jobs } = this.#dependencies
    const job = jobs.get(jobId)
    if (!job || isFinal(job.state)) return job !== undefined || jobs.isUnheardOf(jobId)
    const isCovered = (keepers: readonly PeerId[]): boolean =>
      !this.#isGivenUp(host.self) && keepers.some((node) => node !== host.self && !this.#isGivenUp(node))
    return (job.checkpoints?.kept ?? []).every(
      ({ number, keepers }) => !held.has(number) || !keepers.includes(host.self) || isCovered(keepers),
    )
  }

  #isGivenUp(node: PeerId): boolean {
    const { groups, trust } = this.#dependencies.host
    return Boolean(groups.recovery?.isGivenUp(node) || trust.isNodeRemoved?.(node))
  }

  #watched(jobId: JobId): Watched {
    const watched = this.#jobs.get(jobId) ?? { lookedUpMs: -Infinity, waitedRounds: 0 }
    this.#jobs.set(jobId, watched)
    return watched
  }
}
