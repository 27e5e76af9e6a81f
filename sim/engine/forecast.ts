/**
 * The events that are about to happen. Each will wait for its node to come from memory; asked for in one short loop, all of them come in little
 * more than the time of one.
 */
export class Forecast {
  /** Of the first `count`: the node that it happens to, and its payload where that is a whole number from 1, else what means nothing. */
  readonly targets = new Int32Array(FORECAST_COUNT_MAX)
  readonly payloads = new Int32Array(FORECAST_COUNT_MAX)
  count = 0
  /** Means nothing: it is there so that what `foresee` reads is read. */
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

  /** Has them foreseen, and forgets them. */
  tell(): void {
    this.foreseen = this.#foresee(this)
    this.count = 0
  }
}

/** Reads what events will need from memory, and changes nothing. What it returns means nothing. */
export type Foresee = (forecast: Forecast) => number

/** More than a processor waits for at a time. */
export const FORECAST_COUNT_MAX = 128
