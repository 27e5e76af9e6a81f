import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { Delegation } from '../model/index.ts'
import type { JobContext } from './ports.ts'

/** By what right a node controls the jobs of a home, and until when. */
export interface Leadership {
  readonly origin: PeerId
  /** Above that of everybody who controlled them before. */
  readonly epoch: number
  /** The home's newest word, where its jobs are on a board. */
  readonly delegation?: Delegation | undefined
  /** Who controlled them before, where that was another node. */
  readonly predecessor?: PeerId | undefined
}

/**
 * The world of one controller. A node that obeys another is told first who controls these jobs now. Once the tenure is over, whatever the
 * controller still waits for ends as it does when the daemon stops: with `CANCELLED`.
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
