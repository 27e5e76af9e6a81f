import { shuffle, type PeerId, type Rng } from '../env/index.ts'
import type { Assignment } from '../selection/index.ts'

/** A part of the grid that is still to be asked, and in which step of the search it was heard of. */
export interface Errand extends Assignment {
  readonly step: number
  /** The share of all matches that the first contact is likely to hold. */
  readonly promise: number
  /** How far that one has got in learning its cells (`readinessOf`). It counts for the order alone. */
  readonly readiness: number
  /** Who was asked for just this part already, and knew only whom to ask. */
  readonly tried: readonly PeerId[]
}

/**
 * In which order the parts of a search are asked. Where some will do, those go first that promise most, and equal ones by chance, so that
 * nobody is always found. Where all are needed the widest do: they have most steps before them, and the search ends with the last.
 */
export class Errands {
  /** The next one last. */
  readonly #waiting: Errand[] = []

  get count(): number {
    return this.#waiting.length
  }

  add(errands: readonly Errand[], rng: Rng): void {
    this.#waiting.push(...errands)
    shuffle(this.#waiting, rng)
    this.#waiting.sort((one, other) => one.promise * one.readiness - other.promise * other.readiness)
  }

  /** As many as promise `effort` together, and as there is room for now. */
  take({ effort, roomCount }: { readonly effort: number; readonly roomCount: number }): Errand[] {
    let neededCount = 0
    for (let promised = 0; promised < effort && neededCount < this.count; neededCount++)
      promised += this.#waiting.at(-1 - neededCount)!.promise
    const count = Math.min(neededCount, roomCount)
    if (count <= 0) return []
    if (neededCount === this.count) this.#waiting.sort((one, other) => other.depth - one.depth)
    return this.#waiting.splice(-count).reverse()
  }
}
