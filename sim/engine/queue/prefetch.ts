/**
 * Collects upcoming events so that their nodes' state can be prefetched. Cache misses in one tight loop overlap, so all
 * of them together cost little more than one.
 */
export class PrefetchList {
  /**
   * The target node of each of the first `count` events. Its entry in `payloads` is meaningful only if the payload is a
   * positive integer.
   */
  readonly targets = new Int32Array(PREFETCH_COUNT_MAX)
  readonly payloads = new Int32Array(PREFETCH_COUNT_MAX)
  count = 0
  /** Stores the prefetcher's result, so that the compiler cannot eliminate its reads. */
  prefetched = 0
  readonly #prefetch: Prefetch

  constructor(prefetch: Prefetch) {
    this.#prefetch = prefetch
  }

  add(target: number, payload: number): void {
    if (this.count === this.targets.length) this.flush()
    this.targets[this.count] = target
    this.payloads[this.count++] = payload
  }

  /** Prefetches for the collected events and clears the list. */
  flush(): void {
    this.prefetched = this.#prefetch(this)
    this.count = 0
  }
}

/** Reads the memory that events will need, without side effects. The result is meaningless. */
export type Prefetch = (upcoming: PrefetchList) => number

/**
 * The maximum number of events prefetched together. It exceeds the number of cache misses that a CPU can have
 * outstanding.
 */
export const PREFETCH_COUNT_MAX = 128
