import type { Runtime } from '../../../overlay/index.ts'

/** How often a log's use is sampled. It is asked for with every heartbeat. */
const SAMPLE_MS = 100
/**
 * How long this node must have had work from a log before it counts as using it. The use can move the job's controller
 * here, which a trivial job should not wait for. A longer delay leaves more time in which the submitter must not vanish.
 */
const START_MS = 300
/** The longest pause within one stretch of work. Short array elements leave gaps. */
const GAP_MS = 1_500
/** How long the use outlasts the work, so that the controller does not move back and forth between two jobs. */
const LINGER_MS = 60_000

interface Use {
  sampledMs: number
  /** The start and the end of the latest stretch of work. */
  sinceMs: number
  busyMs: number
  usedMs: number
}

/** Tells the voting rule which job logs this node is using, from samples of whether it has work from them. */
export class LogUse {
  readonly #runtime: Pick<Runtime, 'nowMs'>
  readonly #uses = new WeakMap<object, Use>()

  constructor(runtime: Pick<Runtime, 'nowMs'>) {
    this.#runtime = runtime
  }

  isInUse(jobLog: object, hasWork: () => boolean): boolean {
    const { nowMs } = this.#runtime
    const use = this.#uses.get(jobLog) ?? { sampledMs: -Infinity, sinceMs: 0, busyMs: -Infinity, usedMs: -Infinity }
    if (nowMs - use.sampledMs >= SAMPLE_MS) {
      if (hasWork()) {
        if (nowMs - use.busyMs > GAP_MS) use.sinceMs = nowMs
        use.busyMs = nowMs
        if (nowMs - use.sinceMs >= START_MS || nowMs - use.usedMs < LINGER_MS) use.usedMs = nowMs
      }
      use.sampledMs = nowMs
      this.#uses.set(jobLog, use)
    }
    return nowMs - use.usedMs < LINGER_MS
  }
}
