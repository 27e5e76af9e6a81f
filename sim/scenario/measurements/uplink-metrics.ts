import type { Uplinks } from '../../engine/index.ts'
import { divide } from '../../metrics/index.ts'
import type { Section } from '../scenario.ts'

/** Delays are counted in buckets that are 1% wide, because a run has too many messages to keep each delay. */
const BUCKET_RATIO = 1.01

/** Measures how long messages take to leave their senders' uplinks, and how many find the queue full. */
export class UplinkMetrics {
  /** The number of messages, by the logarithm of their delay. */
  readonly #buckets = new Map<number, number>()
  #sentCount = 0
  #droppedCount = 0

  constructor(uplinks: Uplinks) {
    uplinks.onMessage = (delayMs) => {
      if (delayMs === undefined) return void this.#droppedCount++
      const bucket = Math.round(Math.log(delayMs) / Math.log(BUCKET_RATIO))
      this.#buckets.set(bucket, (this.#buckets.get(bucket) ?? 0) + 1)
      this.#sentCount++
    }
  }

  get section(): Section {
    return {
      delayMs: { p50: this.#delayMs(0.5), p99: this.#delayMs(0.99), max: this.#delayMs(1) },
      droppedShare: divide(this.#droppedCount, this.#sentCount + this.#droppedCount),
    }
  }

  #delayMs(share: number): number | null {
    let seenCount = 0
    for (const [bucket, count] of [...this.#buckets].sort(([one], [other]) => one - other)) {
      seenCount += count
      if (seenCount >= share * this.#sentCount) return BUCKET_RATIO ** bucket
    }
    return null
  }
}
