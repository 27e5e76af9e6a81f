import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { LogHost, ControllerHost, LogGroupClient } from './group.ts'
import type { InterimJobs } from './interim-jobs.ts'
import type { LocalJobStore } from './local-store.ts'
import { describeUnavailableLog } from './log-status.ts'
import type { OwnLogGroup } from './own-group.ts'

/** How long a submission waits for a leader. On a busy machine, an election alone can take 13 s. */
const READY_MS_MAX = 30_000
/** How long a submission waits for replicas that membership knows nothing about, as after a restart. */
const UNKNOWN_MS_MAX = 8_000
/** How long a leader whose followers have gone quiet waits for their confirmation, before it looks again. */
const CONFIRM_MS = 2_000

export interface SubmissionRoute {
  readonly leader: PeerId
  readonly isInterim: boolean
}

interface RouterDependencies {
  readonly host: LogHost
  readonly agent: ControllerHost
  readonly localJobs: LocalJobStore
  readonly ownGroup: OwnLogGroup
  readonly interim: InterimJobs
  readonly client: () => LogGroupClient
  /** Returns the last node to have claimed this node's log, according to the local replica. */
  readonly loggedLeader: () => PeerId | undefined
  /** Waits before the next check for a leader. */
  readonly pause: () => Promise<void>
}

/** Chooses the controller for the jobs submitted at this node: the leader of its log, or the interim controller. */
export class SubmissionRouter {
  readonly #dependencies: RouterDependencies

  constructor(dependencies: RouterDependencies) {
    this.#dependencies = dependencies
  }

  /** Waits for a controller, as described at `LogGroups.routeSubmission`. */
  async route(mayBeInterim: boolean): Promise<SubmissionRoute> {
    const { host, agent, localJobs } = this.#dependencies
    const startMs = host.runtime.nowMs
    for (;;) {
      const waitedMs = host.runtime.nowMs - startMs
      if (mayBeInterim && localJobs.isClosed && (agent.interim === 'running' || this.#isUnavailable(waitedMs))) {
        await this.#dependencies.interim.open()
        return { leader: host.self, isInterim: true }
      }
      const leader = this.leader()
      if (leader !== undefined && (!mayBeInterim || leader !== host.self || (await this.#canCommit())))
        return { leader, isInterim: false }
      if (waitedMs > READY_MS_MAX) throw this.#unavailableError()
      await this.#dependencies.pause()
    }
  }

  #isUnavailable(waitedMs: number): boolean {
    return (
      waitedMs > READY_MS_MAX ||
      this.#dependencies.ownGroup.lacksQuorum((state) => (state ? state !== 'alive' : waitedMs > UNKNOWN_MS_MAX))
    )
  }

  /** Checks that this leader has not just lost its followers. A job that it failed to commit could not become interim. */
  async #canCommit(): Promise<boolean> {
    if (!this.#dependencies.localJobs.isClosed || this.#dependencies.ownGroup.group?.hasFreshQuorum) return true
    return this.#dependencies
      .client()
      .read({}, { timeoutMs: CONFIRM_MS })
      .then(
        () => true,
        () => false,
      )
  }

  #unavailableError(): RoostError {
    const { host } = this.#dependencies
    const replicas = this.#dependencies.ownGroup.group?.configuration.voters.map(({ peer }) => peer) ?? []
    return new RoostError('GROUP_UNREACHABLE', describeUnavailableLog({ home: host.self, replicas }, host), {
      certain: true,
      hint: 'start the machines that are down (see `roost nodes`); if they are revoked or lost for good, run `roost recover`. Until then, only new jobs without --key or `singleton` are accepted',
    })
  }

  /** Returns the node that controls this node's jobs now, if there is one. */
  leader(): PeerId | undefined {
    const { host, agent, localJobs } = this.#dependencies
    const own = agent.leaderships.find(({ origin }) => origin === host.self)
    // During the move, the local controller still exists but can no longer write.
    if (own !== undefined && (own.delegation !== undefined || !localJobs.isClosed)) return host.self
    const leader = this.#dependencies.loggedLeader()
    if (leader === undefined || leader === host.self) return undefined
    // A node in another cell is unknown until it has answered a check.
    const state = host.nodes.get(leader)?.state
    return state === 'alive' || (state === undefined && this.#dependencies.ownGroup.group?.leader === leader)
      ? leader
      : undefined
  }
}
