import { TIME_STEP_MS } from '../folders/index.ts'
import type { FileEntry, ResultEntry } from '../results/index.ts'

/**
 * Dates one job's results for the machine that receives them, so that make works whatever the worker's clock says. The job
 * wrote its files after its folder was read and before now. Times outside that span move to its nearer end, and keep their order.
 */
export class ResultTimes {
  /** The newest time that a result gets. */
  lastMs = 0
  readonly #fromMs: number
  readonly #untilMs: number
  readonly #outside = new Set<number>()
  #moved: ReadonlyMap<number, number> = new Map()

  constructor(fromMs: number) {
    this.#fromMs = fromMs
    // Node.js truncates the time, whereas files have fractions of a millisecond.
    this.#untilMs = Math.max(Date.now() + 1, fromMs)
  }

  see(entry: ResultEntry): void {
    if (entry.type !== 'file') return
    const { hasWorkerTime, mtimeMs } = entry
    if (hasWorkerTime && (mtimeMs < this.#fromMs || mtimeMs > this.#untilMs)) this.#outside.add(mtimeMs)
    else this.lastMs = Math.max(this.lastMs, this.timeOf(entry))
  }

  /** Call it after the last entry has been seen. */
  settle(): void {
    const sorted = [...this.#outside].sort((one, other) => one - other)
    const endOf = (timeMs: number): number => (timeMs < this.#fromMs ? this.#fromMs : this.#untilMs)
    this.#moved = new Map(sorted.map((timeMs, rank) => [timeMs, endOf(timeMs) + (rank + 1) * TIME_STEP_MS]))
    this.lastMs = Math.max(this.lastMs, this.#moved.get(sorted.at(-1) ?? NaN) ?? 0)
  }

  timeOf({ hasWorkerTime, mtimeMs }: FileEntry): number {
    // Build tools object to files from the future.
    return (hasWorkerTime && this.#moved.get(mtimeMs)) || Math.min(mtimeMs, this.#untilMs)
  }
}
