import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const LOOK_MS = 100

export interface Heap {
  /** What old objects take, garbage included; and what typed arrays do outside of the heap. */
  measure(): { readonly oldBytes: number; readonly externalBytes: number }
  collect(generation: 'minor' | 'major'): void
}

/**
 * Collects garbage before V8 would, and empties the young generation first. A full collection moves what lives there, all messages that are on their
 * way, to new pages, since it has not swept the old ones yet; a minor one moves it into their holes. Hardly a page is ever given back, so that a heap
 * would grow with each full collection, whatever lives in it.
 */
export class HeapCollector {
  /** How much garbage may gather, as a share of the old objects that live. */
  garbageShare = 1
  readonly #heap: Heap
  /** The least that was seen since the last collection: typed arrays are freed a moment after it. */
  #live: ReturnType<Heap['measure']>

  constructor(heap: Heap) {
    this.#heap = heap
    this.#live = heap.measure()
  }

  /** For the rest of the process. */
  static start(): HeapCollector {
    const collector = new HeapCollector(ofThisProcess())
    setInterval(() => collector.look(), LOOK_MS).unref()
    return collector
  }

  look(): void {
    const { oldBytes, externalBytes } = this.#heap.measure()
    const live = (this.#live = {
      oldBytes: Math.min(this.#live.oldBytes, oldBytes),
      externalBytes: Math.min(this.#live.externalBytes, externalBytes),
    })
    const grownBytes = Math.max(oldBytes - live.oldBytes, externalBytes - live.externalBytes)
    if (grownBytes < this.garbageShare * live.oldBytes) return
    // An object is old when it has outlived two.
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
