import { repeat, type Repeating } from '../../../lib/common/index.ts'

/**
 * Detects that the machine was suspended or the process was stopped, after which peers have probably closed their
 * connections. The monotonic clock reveals a stopped process and, on some systems, a suspend. The wall clock reveals a
 * suspend on the others. Setting the clock forward looks the same, and costs at most some reconnections.
 */

const CHECK_MS = 1_000
/**
 * The shortest pause that is reported. Shorter ones happen on busy machines; after longer ones, peers have marked this
 * node dead.
 */
export const SLEPT_MS_MIN = 15_000

export interface SleepDetectorDependencies {
  readonly nowMs: () => number
  readonly wallMs: () => number
  readonly onWake: (sleptMs: number) => void
}

export class SleepDetector {
  readonly #dependencies: SleepDetectorDependencies
  #timer: Repeating | undefined
  #checkedMs = 0
  #checkedWallMs = 0

  constructor(dependencies: SleepDetectorDependencies) {
    this.#dependencies = dependencies
  }

  start(): void {
    this.#note()
    this.#timer = repeat(() => this.check(), CHECK_MS)
  }

  stop(): void {
    this.#timer?.stop()
  }

  /** Checks for a gap since the previous call. Runs about once per second. */
  check(): void {
    const { nowMs, wallMs, onWake } = this.#dependencies
    const passedMs = Math.max(nowMs() - this.#checkedMs, wallMs() - this.#checkedWallMs)
    this.#note()
    if (passedMs - CHECK_MS >= SLEPT_MS_MIN) onWake(passedMs)
  }

  #note(): void {
    this.#checkedMs = this.#dependencies.nowMs()
    this.#checkedWallMs = this.#dependencies.wallMs()
  }
}
