import { RoostError, type Crypto, type PeerId } from '../../../overlay/index.ts'
import { allows, type Delegation } from '../model/index.ts'
import type { ControllerEntry, ControllerStore } from '../ports/index.ts'

/** The maximum number of origins in the registry. Beyond this, one with no units on this node is evicted. */
export const REGISTRY_COUNT_MAX = 4_096

/**
 * Fences stale controllers. A worker accepts commands from a unit's origin until a delegated node announces a higher
 * epoch. The announcement is stored before it takes effect, so a replaced controller is rejected even after the worker
 * restarts.
 */
export class ControllerRegistry {
  readonly #store: ControllerStore
  readonly #crypto: Crypto
  readonly #isNeeded: (origin: PeerId) => boolean
  readonly #known = new Map<PeerId, ControllerEntry>()

  /** `isNeeded` returns whether this node has units of an origin. */
  constructor(store: ControllerStore, crypto: Crypto, isNeeded: (origin: PeerId) => boolean) {
    this.#store = store
    this.#crypto = crypto
    this.#isNeeded = isNeeded
  }

  async recover(): Promise<void> {
    for (const controllerEntry of await this.#store.list()) this.#known.set(controllerEntry.home, controllerEntry)
  }

  of(origin: PeerId): PeerId {
    return this.#known.get(origin)?.controller ?? origin
  }

  /** Throws `CONTROLLER_UNKNOWN` unless `from` is the registered controller of this origin. */
  require(origin: PeerId, from: PeerId): void {
    if (this.of(origin) === from) return
    throw new RoostError(
      'CONTROLLER_UNKNOWN',
      `the jobs of ${origin} are controlled by ${this.of(origin)}, not by ${from}`,
    )
  }

  /**
   * Registers a new controller. Throws `DENIED` without a valid delegation, or `CONTROLLER_SUPERSEDED` for a stale
   * epoch.
   */
  async register(
    from: PeerId,
    { home: origin, epoch, mandate: delegation }: { home: PeerId; epoch: number; mandate?: Delegation | undefined },
  ): Promise<void> {
    const isDelegated = from === origin || (delegation?.home === origin && allows(delegation, from, this.#crypto))
    if (!isDelegated) throw new RoostError('DENIED', `${from} has no delegation to control the jobs of ${origin}`)
    const known = this.#known.get(origin)
    if (known && (epoch < known.epoch || (epoch === known.epoch && from !== known.controller)))
      throw new RoostError('CONTROLLER_SUPERSEDED', `${known.controller} has taken over the jobs of ${origin}`)
    const controllerEntry = { home: origin, controller: from, epoch }
    await this.#store.put(controllerEntry)
    // A higher epoch may have been registered during the write. It must win both on disk and in memory.
    if ((this.#known.get(origin)?.epoch ?? 0) > epoch) {
      await this.#store.put(this.#known.get(origin)!)
      return
    }
    this.#known.set(origin, controllerEntry)
    await this.#forgetOne()
  }

  async #forgetOne(): Promise<void> {
    if (this.#known.size <= REGISTRY_COUNT_MAX) return
    for (const origin of this.#known.keys()) {
      if (this.#isNeeded(origin)) continue
      this.#known.delete(origin)
      return this.#store.remove(origin)
    }
  }
}
