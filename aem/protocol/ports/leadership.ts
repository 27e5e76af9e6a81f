import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { Mandate } from '../model/index.ts'
import type { JobWorld } from './ports.ts'

/** By what right a node controls the jobs of a home, and until when. */
export interface Tenure {
  readonly home: PeerId
  /** Above that of everybody who controlled them before. */
  readonly epoch: number
  /** The home's newest word, where its jobs are on a board. */
  readonly mandate?: Mandate | undefined
  /** Who controlled them before, where that was another node. */
  readonly predecessor?: PeerId | undefined
}

/**
 * The world of one controller. A node that obeys another is told first who controls these jobs now. Once the tenure is over, whatever the
 * controller still waits for ends as it does when the daemon stops: with `CANCELLED`.
 */
export class TenureWorld implements JobWorld {
  readonly #world: JobWorld
  readonly #tenure: Tenure
  #isOver = false

  constructor(world: JobWorld, tenure: Tenure) {
    this.#world = world
    this.#tenure = tenure
  }

  get runtime(): JobWorld['runtime'] {
    return this.#world.runtime
  }

  end(): void {
    this.#isOver = true
  }

  readonly ask: JobWorld['ask'] = async (to, request) => {
    this.#requireTenure()
    try {
      return await this.#world.ask(to, request)
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'CONTROLLER_UNKNOWN') throw thrown
      this.#requireTenure()
      const { home, epoch, mandate } = this.#tenure
      await this.#world.ask(to, { type: 'govern', home, epoch, ...(mandate && { mandate }) })
      return await this.#world.ask(to, request)
    } finally {
      this.#requireTenure()
    }
  }

  readonly sleep: JobWorld['sleep'] = async (delayMs, woken) => {
    this.#requireTenure()
    await this.#world.sleep(delayMs, woken)
    this.#requireTenure()
  }

  readonly trouble: JobWorld['trouble'] = (about, error) => {
    if (!this.#isOver) this.#world.trouble(about, error)
  }

  #requireTenure(): void {
    if (this.#isOver) throw new RoostError('CANCELLED', 'another node controls these jobs now')
  }
}
