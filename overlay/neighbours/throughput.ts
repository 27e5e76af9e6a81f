/**
 * Estimates a link's throughput from the bytes that arrive over it. A low rate may only mean that the sender had little
 * to send. The receiver can tell, because a sender writes each message at once: time spent in the middle of a message
 * is spent waiting for the link. An interval that consists of such time measures the link. Any other is
 * application-limited, and gives only a lower bound.
 */

/** The shortest interval. It spans several round trips, so that most of TCP's slow start falls into the first one. */
const INTERVAL = { roundTripCount: 8, ms: 250, bytes: 65_536 } as const
/** The bytes after which an interval need not last `INTERVAL.ms`, so that short transfers on fast links count. */
const EARLY_BYTES = 8_388_608
/** An application-limited interval with fewer bytes is ignored. */
const BULK_BYTES_MIN = 524_288
/** A longer silence ends a transfer, even in the middle of a message, since the sender may be asleep. */
const SILENCE_MS_MAX = 1_000
/** The share of an interval that must be spent in the middle of messages. */
const BUSY_SHARE_MIN = 0.85
/** The estimate is the median of this many samples, which evens out the stall and the burst after a lost packet. */
const SAMPLES_COUNT_MAX = 15
/** The age at which samples no longer count against a new one. */
const SAMPLE_MS_MAX = 600_000
/** A lower bound that exceeds a measurement by this factor shows that the link has become faster. */
const FASTER_FACTOR = 2

export interface Throughput {
  readonly bitsPerS: number
  /** Whether the traffic did not fill the link, which may therefore be much faster. */
  readonly isLowerBound: boolean
}

/** Turns the arrivals from one peer, on all its connections, into samples. */
export class ArrivalMeter {
  readonly #roundTripMs: () => number
  /** The time of the last arrival on each connection that is in the middle of a message. */
  readonly #partialMs = new Map<unknown, number>()
  #interval = { bytes: 0, elapsedMs: 0, busyMs: 0 }
  #lastMs = -Infinity
  #wasBusy = false

  constructor(roundTripMs: () => number) {
    this.#roundTripMs = roundTripMs
  }

  /** Records an arrival. Returns a sample if it completes an interval of bulk traffic. */
  note(connection: unknown, bytes: number, isMidMessage: boolean, nowMs: number): Throughput | undefined {
    const gapMs = nowMs - this.#lastMs
    const wasWaiting = this.#isWaiting(nowMs)
    this.#lastMs = nowMs
    if (isMidMessage) this.#partialMs.set(connection, nowMs)
    else this.#partialMs.delete(connection)
    if (gapMs > SILENCE_MS_MAX) {
      this.#restart(false)
      return undefined
    }
    this.#interval.bytes += bytes
    this.#interval.elapsedMs += gapMs
    if (wasWaiting) this.#interval.busyMs += gapMs
    return this.#takeSample()
  }

  #isWaiting(nowMs: number): boolean {
    for (const [connection, atMs] of this.#partialMs) {
      if (nowMs - atMs <= SILENCE_MS_MAX) return true
      this.#partialMs.delete(connection)
    }
    return false
  }

  #takeSample(): Throughput | undefined {
    const { bytes, elapsedMs, busyMs } = this.#interval
    if (bytes < (elapsedMs < INTERVAL.ms ? EARLY_BYTES : INTERVAL.bytes)) return undefined
    if (elapsedMs <= INTERVAL.roundTripCount * this.#roundTripMs()) return undefined
    const isBusy = busyMs >= BUSY_SHARE_MIN * elapsedMs
    const isLowerBound = !isBusy || !this.#wasBusy
    this.#restart(isBusy)
    if (isLowerBound && bytes < BULK_BYTES_MIN) return undefined
    return { bitsPerS: Math.ceil((8_000 * bytes) / elapsedMs), isLowerBound }
  }

  #restart(wasBusy: boolean): void {
    this.#interval = { bytes: 0, elapsedMs: 0, busyMs: 0 }
    this.#wasBusy = wasBusy
  }
}

/** Combines the samples of one direction of a link. A lower bound never lowers the estimate. */
export class ThroughputEstimate {
  #samples: readonly (Throughput & { readonly atMs: number })[] = []

  /** Returns the estimate, with the time of its newest sample. */
  get(): (Throughput & { readonly atMs: number }) | undefined {
    const newest = this.#samples.at(-1)
    const median = this.#samples.toSorted((one, other) => one.bitsPerS - other.bitsPerS)[this.#samples.length >> 1]
    return newest && median && { ...median, atMs: newest.atMs }
  }

  /** Replaces all samples. */
  set({ bitsPerS, isLowerBound }: Throughput, atMs: number): void {
    this.#samples = [{ bitsPerS, isLowerBound, atMs }]
  }

  /** Adds a sample, and returns whether it was used. */
  add(sample: Throughput, atMs: number): boolean {
    const known = this.get()
    if (known && sample.isLowerBound && sample.bitsPerS <= known.bitsPerS * (known.isLowerBound ? 1 : FASTER_FACTOR))
      return false
    const kept = sample.isLowerBound || known?.isLowerBound ? [] : this.#samples.slice(1 - SAMPLES_COUNT_MAX)
    this.#samples = [...kept.filter((one) => atMs - one.atMs < SAMPLE_MS_MAX), { ...sample, atMs }]
    return true
  }
}
