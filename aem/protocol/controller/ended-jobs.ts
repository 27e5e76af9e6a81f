import type { JobId } from '../base/index.ts'

/** A controller's finished jobs, ordered by end time. A full controller evicts the oldest on each submission. */
export class EndedJobs {
  #endedAtMs = new Map<JobId, number>()
  #latestMs = -Infinity
  /** Jobs usually arrive in order, except during recovery or after a clock change. */
  #isInOrder = true

  add(id: JobId, endedAtMs: number): void {
    this.#endedAtMs.set(id, endedAtMs)
    if (endedAtMs < this.#latestMs) this.#isInOrder = false
    else this.#latestMs = endedAtMs
  }

  delete(id: JobId): void {
    this.#endedAtMs.delete(id)
  }

  get oldest(): JobId | undefined {
    if (!this.#isInOrder) this.#endedAtMs = new Map([...this.#endedAtMs].sort(([, one], [, other]) => one - other))
    this.#isInOrder = true
    return this.#endedAtMs.keys().next().value
  }
}
