import { Absences, type GroupState, type PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import { membersOf, type LogHost } from './group.ts'
import { COPY_RETRY_MS } from './pending-copies.ts'
import { withoutAbsentStandbys } from './replica-copies.ts'

/** After this long, `PendingCopies` has noticed that a member is down, and gives it all files when it returns. */
const AWAY_MS_MAX = 30_000

interface MissedCopiesDependencies {
  readonly host: Pick<LogHost, 'self' | 'nodes' | 'log' | 'runtime'>
  readonly groupOf: (origin: PeerId) => GroupState | undefined
  /** Copies the files of those jobs that are still unfinished. */
  readonly copy: (origin: PeerId, peer: PeerId, jobIds: readonly JobId[]) => Promise<void>
}

interface Missed {
  readonly origin: PeerId
  readonly peer: PeerId
  readonly jobIds: Set<JobId>
  dueMs: number
}

/**
 * Gives standbys the files of the jobs that were accepted without them. A standby that has only stalled catches up with
 * the log by itself and may then take over, although nobody has seen it go down.
 */
export class MissedCopies {
  readonly #dependencies: MissedCopiesDependencies
  readonly #absences: Absences
  readonly #missed = new Map<string, Missed>()

  constructor(dependencies: MissedCopiesDependencies) {
    this.#dependencies = dependencies
    this.#absences = new Absences(dependencies.host)
  }

  /** Records that `peers` lack the files of these jobs. The copy skips any that have not reached the log. */
  add(origin: PeerId, peers: readonly PeerId[], jobIds: readonly JobId[]): void {
    for (const peer of peers) {
      const key = `${origin} ${peer}`
      const missed = this.#missed.get(key) ?? { origin, peer, jobIds: new Set(), dueMs: 0 }
      for (const jobId of jobIds) missed.jobIds.add(jobId)
      this.#missed.set(key, missed)
    }
  }

  /** Starts the copies to the standbys that have caught up. One that fails is repeated after `COPY_RETRY_MS`. */
  startDue(): void {
    const { host, groupOf } = this.#dependencies
    for (const [key, missed] of this.#missed) {
      const { origin, peer, jobIds, dueMs } = missed
      const group = groupOf(origin)
      if (jobIds.size === 0 || !membersOf(group).includes(peer) || this.#absences.awayMs(peer) > AWAY_MS_MAX)
        this.#missed.delete(key)
      else if (dueMs <= host.runtime.nowMs && withoutAbsentStandbys([peer], group, host).length > 0)
        void this.#copy(missed)
    }
  }

  async #copy(missed: Missed): Promise<void> {
    const { host, copy } = this.#dependencies
    const jobIds = [...missed.jobIds]
    missed.dueMs = Infinity
    try {
      await copy(missed.origin, missed.peer, jobIds)
      for (const jobId of jobIds) missed.jobIds.delete(jobId)
      missed.dueMs = 0
    } catch (error) {
      host.log.warn({ peer: missed.peer, error }, 'failed to copy the files of jobs to a standby of their log')
      missed.dueMs = host.runtime.nowMs + COPY_RETRY_MS
    }
  }
}
