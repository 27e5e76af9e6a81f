/** The number of samples kept, which covers a few seconds of reading. */
const KNOWN_COUNT_MAX = 128
/** The number of samples between recomputations of the median. */
const SORT_EVERY = 16

/** A sliding window of response times. */
export class RecentTimes {
  readonly #timesMs: number[] = []
  #count = 0
  #median: number | undefined

  add(timeMs: number): void {
    this.#timesMs[this.#count++ % KNOWN_COUNT_MAX] = timeMs
    if (this.#count % SORT_EVERY !== 0) return
    this.#median = this.#timesMs.toSorted((one, other) => one - other)[this.#timesMs.length >> 1]
  }

  /** The median, or undefined until there are enough samples. */
  get median(): number | undefined {
    return this.#median
  }
}
