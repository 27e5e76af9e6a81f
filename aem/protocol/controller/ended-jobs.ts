import type { JobId } from '../base/index.ts'

/** The jobs of a controller that have ended, by when: one that has its fill of them forgets the oldest with every submission. */
export class EndedJobs {
  #endedAtMs = new Map<JobId, number>()
  #latestMs = -Infinity
  /** They mostly come in order; not so when they are read from a disk, or the clock was set. */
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
