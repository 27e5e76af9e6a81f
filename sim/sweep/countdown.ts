import type { Run } from './outcome.ts'
import type { Point } from './plan.ts'

/** A run that has outlasted its estimate is expected to need this share of its time again. */
const OVERDUE_SHARE = 0.25

/** Estimates the time that a sweep has left. It starts from the cost model, and corrects that with each finished run. */
export class Countdown {
  readonly #pending: Set<Run>
  readonly #parallelCount: number
  readonly #startedMs = new Map<Run, number>()
  /** The duration of each point's latest run. */
  readonly #pointMs = new Map<Point, number>()
  /** The real and the modelled duration of all finished runs. */
  #tookMs = 0
  #modelledMs = 0
  #finishedMs = performance.now()
  readonly #totalMs: number
  #doneShare = 0

  constructor(runs: readonly Run[], parallelCount: number) {
    this.#pending = new Set(runs)
    this.#parallelCount = parallelCount
    this.#totalMs = runs.reduce((sum, run) => sum + modelledMs(run), 0)
  }

  start(run: Run): void {
    this.#startedMs.set(run, performance.now())
  }

  /** Records a finished run. If its start is unknown, as on a grid, the time since the previous one sets the pace. */
  finish(run: Run): void {
    const nowMs = performance.now()
    const startedMs = this.#startedMs.get(run)
    if (startedMs !== undefined) this.#pointMs.set(run.point, nowMs - startedMs)
    this.#tookMs += startedMs === undefined ? (nowMs - this.#finishedMs) * this.#parallelCount : nowMs - startedMs
    this.#modelledMs += modelledMs(run)
    this.#finishedMs = nowMs
    this.#pending.delete(run)
  }

  get leftMs(): number {
    const times = this.#estimates().map(({ leftMs }) => leftMs)
    return Math.max(times.reduce((sum, timeMs) => sum + timeMs, 0) / this.#parallelCount, ...times)
  }

  /** The share of the work that is done. Each run has a fixed part of it, so a wrong pace cannot make it go back. */
  get doneShare(): number {
    const doneMs = this.#estimates().reduce(
      (sum, { run, spentMs, leftMs }) => sum + (spentMs > 0 ? (modelledMs(run) * spentMs) / (spentMs + leftMs) : 0),
      this.#modelledMs,
    )
    this.#doneShare = Math.max(this.#doneShare, doneMs / this.#totalMs)
    return this.#doneShare
  }

  #estimates(): { run: Run; spentMs: number; leftMs: number }[] {
    const nowMs = performance.now()
    const pending = [...this.#pending].map((run) => ({ run, spentMs: nowMs - (this.#startedMs.get(run) ?? nowMs) }))
    // Until a run has finished, one that is overdue shows how slow the others will be at least.
    const pace =
      this.#modelledMs === 0
        ? Math.max(1, ...pending.map(({ run, spentMs }) => spentMs / modelledMs(run)))
        : this.#tookMs / this.#modelledMs
    return pending.map(({ run, spentMs }) => {
      const expectedMs = this.#pointMs.get(run.point) ?? pace * modelledMs(run)
      return { run, spentMs, leftMs: Math.max(expectedMs - spentMs, OVERDUE_SHARE * spentMs) }
    })
  }
}

/** The cost of a module is unknown, so it starts with about that of a baseline protocol. */
function modelledMs({ point, task }: Run): number {
  return point.cost?.timeMs ?? 1_000 + 5 * task.nodes
}
