import type { PeerId } from '../../../overlay/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { inTurn } from '../model/index.ts'

/** The number of standby entries for each unit of a gang, and its limit. Each entry costs two requests. */
const STANDBY_PER_UNIT = 8
const STANDBY_COUNT_MAX = 48

/** How many of a controller's gangs have standby entries. Those of later gangs would only lengthen the queues. */
const WINDOW_COUNT = 32

/** Returns the number of standby entries for a job that needs this many nodes at once. */
export function standbyCountOf(nodesCount: number): number {
  return nodesCount === 1 ? 0 : Math.min(STANDBY_COUNT_MAX, STANDBY_PER_UNIT * nodesCount)
}

/** Chooses the waiting gangs that get standby entries, by priority and age, and remembers the nodes that suit each. */
export class StandbyWindow {
  readonly #candidates = new Map<ControlledJob, readonly PeerId[]>()
  readonly #admitted = new Set<ControlledJob>()

  /** Returns whether a gang has standby entries, or will get them. */
  has(job: ControlledJob): boolean {
    return this.#candidates.has(job)
  }

  /** Returns the nodes where a gang may stand by now. */
  nodesOf(job: ControlledJob): readonly PeerId[] {
    return this.#admitted.has(job) ? (this.#candidates.get(job) ?? []) : []
  }

  /** Adds a gang or replaces its nodes. One that outranks an admitted gang may extend the window to twice its size. */
  set(job: ControlledJob, nodes: readonly PeerId[]): void {
    this.#candidates.set(job, nodes)
    const isAhead = [...this.#admitted].some((other) => inTurn(job, other) < 0)
    if (this.#admitted.size < (isAhead ? 2 : 1) * WINDOW_COUNT) this.#admitted.add(job)
  }

  /** Removes a gang, and returns the one that is admitted in its place. */
  delete(job: ControlledJob): ControlledJob | undefined {
    this.#candidates.delete(job)
    if (!this.#admitted.delete(job) || this.#admitted.size >= WINDOW_COUNT) return undefined
    let next: ControlledJob | undefined
    for (const other of this.#candidates.keys())
      if (!this.#admitted.has(other) && (!next || inTurn(other, next) < 0)) next = other
    if (next) this.#admitted.add(next)
    return next
  }
}
