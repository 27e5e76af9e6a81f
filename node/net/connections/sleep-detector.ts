/**
 * Notices that this machine slept, or this process stood still: connections from before are most likely dead, since others took
 * this node for dead and ended them. Monotonic time shows a process that was stopped, and sleep where it counts that; elsewhere
 * the time of day shows it. A clock that is set forward by as much looks the same, and costs new connections.
 */

const CHECK_MS = 1_000
/** Shorter pauses happen to busy machines; after longer ones others have buried this node. */
export const SLEPT_MS_MIN = 15_000

export interface SleepDetectorDependencies {
  readonly nowMs: () => number
  readonly wallMs: () => number
  readonly onWake: (sleptMs: number) => void
}

export class SleepDetector {
  readonly #dependencies: SleepDetectorDependencies
  #timer: NodeJS.Timeout | undefined
  #checkedMs = 0
  #checkedWallMs = 0

  constructor(dependencies: SleepDetectorDependencies) {
    this.#dependencies = dependencies
  }

  start(): void {
    this.#note()
    this.#timer = setInterval(() => this.check(), CHECK_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Called about once a second. */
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
