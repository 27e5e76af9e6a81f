import { repeat, type Repeating } from '../../lib/common/index.ts'

/**
 * A monotonic clock that keeps counting while the machine is suspended.
 *
 * Linux's monotonic clock stops during suspend. A 30 s lease would then outlast an hour of sleep that other nodes had
 * counted, and two nodes could hold it at once. System uptime (CLOCK_BOOTTIME, through /proc/uptime) includes suspend,
 * but it has a resolution of 10 ms and costs a file read. This clock therefore samples uptime periodically and adds
 * whatever it has gained on the monotonic clock. On other systems it is the plain monotonic clock.
 */
export class SteadyClock {
  readonly #clocks: SystemClocks
  readonly #listeners = new Set<() => void>()
  /** The offset between uptime and the monotonic clock when this clock was created. */
  readonly #offsetMs: number
  #sleptMs = 0
  #sampledMs: number
  #timer: Repeating | undefined

  constructor(clocks: SystemClocks) {
    this.#clocks = clocks
    this.#sampledMs = clocks.awakeMs()
    this.#offsetMs = (clocks.upMs?.() ?? 0) - this.#sampledMs
  }

  get nowMs(): number {
    const awakeMs = this.#clocks.awakeMs()
    if (awakeMs - this.#sampledMs >= SAMPLE_MS) this.#sampleUptime(awakeMs)
    return awakeMs + this.#sleptMs
  }

  /** Calls `listener` when time jumps because the machine was suspended. Returns a function that unsubscribes. */
  onJump(listener: () => void): () => void {
    this.#listeners.add(listener)
    this.#timer ??= repeat(() => this.nowMs, POLL_MS)
    return () => {
      this.#listeners.delete(listener)
      if (this.#listeners.size > 0) return
      this.#timer?.stop()
      this.#timer = undefined
    }
  }

  #sampleUptime(awakeMs: number): void {
    this.#sampledMs = awakeMs
    const upMs = this.#clocks.upMs?.()
    if (upMs === undefined) return
    const sleptMs = upMs - awakeMs - this.#offsetMs
    if (sleptMs - this.#sleptMs < SLEPT_MS_MIN) return
    this.#sleptMs = sleptMs
    for (const listener of this.#listeners) listener()
  }
}

export interface SystemClocks {
  /** Monotonic time that may stop during suspend. */
  readonly awakeMs: () => number
  /** Monotonic time that includes suspend. Absent if the system has no such clock. */
  readonly upMs?: () => number
}

/** The interval between uptime samples, and so the longest that a suspend goes unnoticed after waking. */
const SAMPLE_MS = 250
/** How often the clock is polled on behalf of listeners if nothing else reads it. */
const POLL_MS = 1_000
/**
 * The shortest suspend that is detected. Smaller differences between uptime and the monotonic clock are measurement
 * noise.
 */
const SLEPT_MS_MIN = 1_000

/** The process-wide clock. It imports nothing from Node.js, because the discovery library also runs in browsers. */
export const steadyClock = new SteadyClock({
  awakeMs: () => performance.now(),
  ...(globalThis.process?.platform === 'linux' && { upMs: () => process.getBuiltinModule('os').uptime() * 1_000 }),
})
