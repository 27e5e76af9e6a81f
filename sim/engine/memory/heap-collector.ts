import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const CHECK_MS = 100

export interface Heap {
  /** Returns the size of the old generation, garbage included, and of typed arrays outside the heap. */
  measure(): { readonly oldBytes: number; readonly externalBytes: number }
  collect(generation: 'minor' | 'major'): void
}

/**
 * Collects garbage before V8 would, emptying the young generation first. A major collection promotes young objects (all
 * messages in flight) to new pages, because it has not swept the old ones yet. A minor collection promotes them into
 * free gaps. Pages are rarely released, so the heap would otherwise grow with every major collection.
 */
export class HeapCollector {
  /** The garbage allowed to accumulate, as a share of the live old generation. */
  garbageShare = 1
  readonly #heap: Heap
  /** The smallest sizes seen since the last collection. Typed arrays are freed shortly after it, not during it. */
  #live: ReturnType<Heap['measure']>

  constructor(heap: Heap) {
    this.#heap = heap
    this.#live = heap.measure()
  }

  /** Starts a collector that runs until the process exits. */
  static start(): HeapCollector {
    const collector = new HeapCollector(ofThisProcess())
    setInterval(() => collector.check(), CHECK_MS).unref()
    return collector
  }

  check(): void {
    const { oldBytes, externalBytes } = this.#heap.measure()
    const live = (this.#live = {
      oldBytes: Math.min(this.#live.oldBytes, oldBytes),
      externalBytes: Math.min(this.#live.externalBytes, externalBytes),
    })
    const grownBytes = Math.max(oldBytes - live.oldBytes, externalBytes - live.externalBytes)
    if (grownBytes < this.garbageShare * live.oldBytes) return
    // An object is promoted after surviving two minor collections.
    for (const generation of ['minor', 'minor', 'major'] as const) this.#heap.collect(generation)
    this.#live = this.#heap.measure()
  }
}

function ofThisProcess(): Heap {
  setFlagsFromString('--expose-gc')
  const gc = runInNewContext('gc') as NodeJS.GCFunction
  return {
    measure: () => ({
      oldBytes: getHeapSpaceStatistics()
        .filter(({ space_name: name }) => !name.startsWith('new_'))
        .reduce((sum, space) => sum + space.space_used_size, 0),
      externalBytes: getHeapStatistics().external_memory,
    }),
    collect: (type) => gc({ type }),
  }
}
