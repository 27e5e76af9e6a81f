import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { Delegation } from '../model/index.ts'
import type { JobContext } from './ports.ts'

/** A node's authority to control the jobs of one origin. */
export interface Leadership {
  readonly origin: PeerId
  /** Higher than the epoch of every earlier controller. */
  readonly epoch: number
  /** The origin's latest delegation, if its job log is replicated. */
  readonly delegation?: Delegation | undefined
  /** The nodes that share the jobs' data, without standbys that are away and nodes that have been retired or lost. */
  readonly replicas?: readonly PeerId[] | undefined
  /** Set for the controller of the jobs that the origin accepted while its log had no quorum. */
  readonly isInterim?: boolean
  /** The previous controller, if it was another node. */
  readonly predecessor?: PeerId | undefined
}

/**
 * The context of one controller. If a worker does not recognise the controller, it announces its leadership and
 * retries. Once the leadership ends, pending calls and sleeps fail with `CANCELLED`, as they do on shutdown.
 */
export class LeaderContext implements JobContext {
  readonly #context: JobContext
  readonly #leadership: Leadership
  #isOver = false

  constructor(context: JobContext, leadership: Leadership) {
    this.#context = context
    this.#leadership = leadership
  }

  get runtime(): JobContext['runtime'] {
    return this.#context.runtime
  }

  end(): void {
    this.#isOver = true
  }

  readonly ask: JobContext['ask'] = async (to, request) => {
    this.#requireLeadership()
    try {
      return await this.#context.ask(to, request)
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'CONTROLLER_UNKNOWN') throw thrown
      this.#requireLeadership()
      const { origin, epoch, delegation } = this.#leadership
      await this.#context.ask(to, { type: 'govern', home: origin, epoch, ...(delegation && { mandate: delegation }) })
      return await this.#context.ask(to, request)
    } finally {
      this.#requireLeadership()
    }
  }

  readonly sleep: JobContext['sleep'] = async (delayMs, woken) => {
    this.#requireLeadership()
    await this.#context.sleep(delayMs, woken)
    this.#requireLeadership()
  }

  readonly nameOf: JobContext['nameOf'] = (node) => this.#context.nameOf(node)

  readonly onError: JobContext['onError'] = (about, error) => {
    if (!this.#isOver) this.#context.onError(about, error)
  }

  #requireLeadership(): void {
    if (this.#isOver) throw new RoostError('CANCELLED', 'another node controls these jobs now')
  }
}
