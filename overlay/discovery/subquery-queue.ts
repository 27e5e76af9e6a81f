import { shuffle, type PeerId, type Rng } from '../env/index.ts'
import type { Assignment } from '../selection/index.ts'

/** A region that remains to be queried. `step` is the round trip in which it became known. */
export interface Subquery extends Assignment {
  readonly step: number
  /** The share of all matches that the first contact is likely to hold. */
  readonly expectedYield: number
  /** How well the first contact knows its cells (`readinessOf`). Affects only the order. */
  readonly readiness: number
  /** The nodes already asked about this exact region, which returned only referrals. */
  readonly tried: readonly PeerId[]
}

/**
 * Orders the pending subqueries. If only some are needed, the highest yield goes first, with random ties to spread the
 * load. If all are needed, the widest go first, because they take the most round trips.
 */
export class SubqueryQueue {
  /** Sorted with the next subquery last. */
  readonly #waiting: Subquery[] = []

  get count(): number {
    return this.#waiting.length
  }

  add(subqueries: readonly Subquery[], rng: Rng): void {
    this.#waiting.push(...subqueries)
    shuffle(this.#waiting, rng)
    this.#waiting.sort((one, other) => one.expectedYield * one.readiness - other.expectedYield * other.readiness)
  }

  /** Removes subqueries whose yields add up to `effort`, but at most `freeCount` of them. */
  take({ effort, freeCount }: { readonly effort: number; readonly freeCount: number }): Subquery[] {
    let neededCount = 0
    for (let totalYield = 0; totalYield < effort && neededCount < this.count; neededCount++)
      totalYield += this.#waiting.at(-1 - neededCount)!.expectedYield
    const count = Math.min(neededCount, freeCount)
    if (count <= 0) return []
    if (neededCount === this.count) this.#waiting.sort((one, other) => other.depth - one.depth)
    return this.#waiting.splice(-count).reverse()
  }
}
