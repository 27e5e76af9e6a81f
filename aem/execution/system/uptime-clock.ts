import { uptime } from 'node:os'

const READ_AGAIN_MS = 250
/** A larger gap between the wall clock and the monotonic one shows that the machine has slept. */
const SLEPT_MS_MIN = 5

/** Tells the time since boot, including sleep, without reading a file in /proc for every array element. */
export class UptimeClock {
  #read = { uptimeMs: 0, steadyMs: -Infinity, wallMs: 0 }
  #lastMs = 0

  get nowMs(): number {
    const [steadyMs, wallMs] = [performance.now(), Date.now()]
    const passedMs = steadyMs - this.#read.steadyMs
    if (passedMs > READ_AGAIN_MS || Math.abs(wallMs - this.#read.wallMs - passedMs) > SLEPT_MS_MIN)
      this.#read = { uptimeMs: uptime() * 1_000, steadyMs: performance.now(), wallMs }
    return (this.#lastMs = Math.max(this.#lastMs, this.#read.uptimeMs + Math.max(0, steadyMs - this.#read.steadyMs)))
  }
}
