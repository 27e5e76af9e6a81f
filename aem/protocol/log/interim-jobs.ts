import { Mutex } from '../../../overlay/index.ts'
import type { ControllerHost } from './group.ts'
import type { LocalJobStore } from './local-store.ts'

/**
 * Keeps the jobs that this node accepts while its replicated log has no quorum. They are stored on this node alone, and
 * have a controller of their own. No other node knows them, so this is safe even if the other replicas are in fact running
 * behind a partition. When the quorum is back, this node takes the leadership and moves them into the log.
 */
export class InterimJobs {
  readonly #agent: ControllerHost
  readonly #localJobs: LocalJobStore
  readonly #mutex = new Mutex()

  constructor(agent: ControllerHost, localJobs: LocalJobStore) {
    this.#agent = agent
    this.#localJobs = localJobs
  }

  /** Starts the interim controller, unless it is running. */
  open(): Promise<void> {
    return this.#mutex.run(async () => {
      if (this.#agent.interim !== 'running') await this.#agent.leadInterim(this.#localJobs.openInterim())
    })
  }

  /** Runs a move of the local jobs with their controller paused. If it fails, the jobs that are left continue here. */
  whilePaused(move: () => Promise<void>): Promise<void> {
    return this.#mutex.run(async () => {
      if (this.#agent.interim === undefined) return move()
      this.#agent.pauseInterim()
      await this.#localJobs.closeInterim()
      try {
        await move()
        this.#agent.endInterim()
      } catch (thrown) {
        await this.#agent.leadInterim(this.#localJobs.openInterim())
        throw thrown
      }
    })
  }
}
