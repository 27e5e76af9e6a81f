interface Clock {
  readonly nowMs: () => number
  readonly sleep: (delayMs: number) => Promise<unknown>
}

/** Timers are coarse, so a sender may catch up for this long after a late wake-up. */
const BURST_MS = 100

/** Keeps the average rate of any number of concurrent senders at or below a limit. */
export class Throttle {
  readonly #clock: Clock
  /** When the bytes that have been taken so far are paid for. */
  #paidAtMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#paidAtMs = clock.nowMs()
  }

  /** Resolves when these bytes may be sent, which is in the order of the calls. */
  async take(bytesCount: number, bytesPerS: number): Promise<void> {
    const nowMs = this.#clock.nowMs()
    this.#paidAtMs = Math.max(this.#paidAtMs, nowMs - BURST_MS) + (1_000 * bytesCount) / bytesPerS
    if (this.#paidAtMs > nowMs) await this.#clock.sleep(Math.ceil(this.#paidAtMs - nowMs))
  }
}
