import { inspect } from 'node:util'

/**
 * Virtual time is counted in ticks of 1/1024 ms. Times in milliseconds are then exact in floating point, so a timer
 * never fires a rounding error before the `nowMs` that a protocol expects.
 */
export const TICKS_PER_MS = 1_024

/** Converts a delay to ticks, rounding up. The minimum is one tick, so that a repeating timer always advances time. */
export function delayTicks(ms: number): number {
  return ms > 0 ? Math.ceil(ms * TICKS_PER_MS) : 1
}

/** Reports whether a value is a delay. A negative one has already passed, and `Infinity` never does. */
export function isDelay(ms: unknown): boolean {
  return typeof ms === 'number' && !Number.isNaN(ms)
}

export function delayError(what: string, ms: unknown): TypeError {
  return new TypeError(`${what} must be a number of milliseconds, but is ${inspect(ms)}`)
}

/** The current virtual time, shared by all nodes. */
export class Clock {
  nowTicks = 0

  get nowMs(): number {
    return this.nowTicks / TICKS_PER_MS
  }
}
