import { liveWire } from '../../../overlay/live/index.ts'
import type { Operation } from '../../engine/index.ts'
import type { QueryGrid } from '../grids/query-grid.ts'

/** Counts the requests that one query causes anywhere in the grid, in the same way for any protocol. */
export class QueryEffort implements Operation {
  /** The requests that ask a candidate to confirm that it matches. */
  checkCount = 0
  /** All other requests. */
  contactCount = 0
  /** The longest sequence of contacts in which each led to the next. */
  roundTripCount = 0
  readonly #grid: QueryGrid
  readonly #isRunning: () => boolean

  constructor(grid: QueryGrid, isRunning: () => boolean) {
    this.#grid = grid
    this.#isRunning = isRunning
  }

  /** Other wires count only while the query runs, or a periodic task that it has started would count forever. */
  includes(wireId: string): boolean {
    return this.#grid.queryWires.includes(wireId) || (!this.#grid.isUpkeep(wireId) && this.#isRunning())
  }

  countRequest(wireId: string, stepCount: number): number {
    if (wireId === liveWire.id) {
      this.checkCount++
      return stepCount
    }
    this.contactCount++
    this.roundTripCount = Math.max(this.roundTripCount, stepCount + 1)
    return stepCount + 1
  }
}
