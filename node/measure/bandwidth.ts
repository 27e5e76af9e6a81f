import type { Link } from '../../overlay/contract/index.ts'
import type { Attributes } from '../../overlay/index.ts'

/** Every change is gossiped, so the value follows only rises of 25%, and falls to half that last for an hour. */
const RISE_FACTOR = 1.25
const FALL = { factor: 0.5, ms: 3_600_000 } as const

/** The `Bandwidth` attribute: the highest throughput measured on any link, in either direction. */
export class Bandwidth {
  #bitsPerS = 0
  #confirmedMs = 0

  attributes(): Attributes {
    return this.#bitsPerS > 0 ? { Bandwidth: this.#bitsPerS } : {}
  }

  update(links: readonly Link[], nowMs: number): void {
    const rates = links.flatMap(({ send, receive }) => [send ?? [], receive ?? []].flat())
    // Lower bounds alone say nothing about how slow the machine's link is.
    if (rates.every(({ isLowerBound }) => isLowerBound)) return
    const best = Math.max(...rates.map(({ bitsPerS }) => bitsPerS))
    if (best > RISE_FACTOR * this.#bitsPerS) this.#publish(best, nowMs)
    else if (best > FALL.factor * this.#bitsPerS) this.#confirmedMs = nowMs
    else if (nowMs - this.#confirmedMs >= FALL.ms) this.#publish(best, nowMs)
  }

  #publish(bitsPerS: number, nowMs: number): void {
    this.#bitsPerS = Number(bitsPerS.toPrecision(2))
    this.#confirmedMs = nowMs
  }
}
