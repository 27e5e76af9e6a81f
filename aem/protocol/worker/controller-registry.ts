import { RoostError, type Crypto, type PeerId } from '../../../overlay/index.ts'
import { allows, type Delegation } from '../model/index.ts'
import type { ControllerEntry, ControllerStore } from '../ports/index.ts'

/** Homes with a controller that is not, or not any more, the home itself; beyond it one that no unit here belongs to is forgotten. */
export const REGISTRY_COUNT_MAX = 4_096

/**
 * Whom this node obeys about the units of each home: the home itself, until somebody who has its mandate says that he controls its jobs,
 * with an epoch above all that were heard before. What was heard is on the disk before it is obeyed, so that a controller that was taken
 * over finds nobody who listens to it, after a restart neither.
 */
export class ControllerRegistry {
  readonly #store: ControllerStore
  readonly #crypto: Crypto
  readonly #isNeeded: (origin: PeerId) => boolean
  readonly #known = new Map<PeerId, ControllerEntry>()

  /** `isNeeded`: whether units of this home are here. */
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

  /** Refuses who does not control the jobs of this home, as far as this node knows: `CONTROLLER_UNKNOWN`. */
  require(origin: PeerId, from: PeerId): void {
    if (this.of(origin) === from) return
    throw new RoostError(
      'CONTROLLER_UNKNOWN',
      `the jobs of ${origin} are controlled by ${this.of(origin)}, not by ${from}`,
    )
  }

  /** Takes somebody's word that he controls a home's jobs from now on: `DENIED` without a mandate, `CONTROLLER_SUPERSEDED` when late. */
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
    // Another may have been heard while the disk was written; the highest counts, there and here.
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
