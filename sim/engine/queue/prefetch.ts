/**
 * Collects upcoming events so that their nodes' state can be prefetched. Cache misses in one tight loop overlap, so all
 * of them together cost little more than one.
 */
export class Forecast {
  /**
   * The target node of each of the first `count` events. Its entry in `payloads` is meaningful only if the payload is a
   * positive integer.
   */
  readonly targets = new Int32Array(FORECAST_COUNT_MAX)
  readonly payloads = new Int32Array(FORECAST_COUNT_MAX)
  count = 0
  /** Stores the prefetcher's result, so that the compiler cannot eliminate its reads. */
  foreseen = 0
  readonly #foresee: Foresee

  constructor(foresee: Foresee) {
    this.#foresee = foresee
  }

  add(target: number, payload: number): void {
    if (this.count === this.targets.length) this.tell()
    this.targets[this.count] = target
    this.payloads[this.count++] = payload
  }

  /** Prefetches for the collected events and clears the list. */
  tell(): void {
    this.foreseen = this.#foresee(this)
    this.count = 0
  }
}

/** Reads the memory that events will need, without side effects. The result is meaningless. */
export type Foresee = (forecast: Forecast) => number

/** Exceeds the number of cache misses that a CPU can have outstanding. */
export const FORECAST_COUNT_MAX = 128
