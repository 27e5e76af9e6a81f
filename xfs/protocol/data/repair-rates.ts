import { BoundedMap, Throttle, type PeerId } from '../../../overlay/index.ts'
import type { DataHost } from './data-host.ts'

/** The node attribute with the bytes per second that its owner allows for repair, rebalancing and draining. */
export const REPAIR_RATE_ATTRIBUTE = 'RepairRate'
/** A lower rate would hold an object back for longer than a capability lasts. */
export const REPAIR_RATE_MIN = 65_536

const NODES_COUNT_MAX = 1_000

/** Paces the copies of all volumes that this node leads by the limits of the machines that they pass through. */
export class RepairRates {
  readonly #host: Pick<DataHost, 'nodes' | 'runtime' | 'sleep'>
  readonly #throttles = new BoundedMap<PeerId, Throttle>(NODES_COUNT_MAX)

  constructor(host: Pick<DataHost, 'nodes' | 'runtime' | 'sleep'>) {
    this.#host = host
  }

  /** Sorts the stores without a limit first, and otherwise keeps the order. */
  sortUnlimitedFirst(stores: readonly PeerId[]): PeerId[] {
    const isLimited = (store: PeerId): number => Number(this.#rateOf(store) !== undefined)
    return stores.toSorted((one, other) => isLimited(one) - isLimited(other))
  }

  /** Resolves when this node and a store may exchange an object. */
  async wait(store: PeerId, bytesCount: number): Promise<void> {
    const { runtime, sleep } = this.#host
    if (store === runtime.self) return
    const waits = [runtime.self, store].flatMap((node) => {
      const rate = this.#rateOf(node)
      if (rate === undefined) return []
      const throttle = this.#throttles.get(node) ?? new Throttle({ nowMs: () => runtime.nowMs, sleep })
      this.#throttles.renew(node, throttle)
      return throttle.take(bytesCount, rate)
    })
    await Promise.all(waits)
  }

  #rateOf(node: PeerId): number | undefined {
    const rate = this.#host.nodes.get(node)?.attributes[REPAIR_RATE_ATTRIBUTE]
    return typeof rate === 'number' && rate > 0 ? Math.max(rate, REPAIR_RATE_MIN) : undefined
  }
}
