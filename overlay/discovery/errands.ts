import { shuffle, type PeerId, type Rng } from '../env/index.ts'
import type { Assignment } from '../selection/index.ts'

/** A part of the grid that is still to be asked, and in which step of the search it was heard of. */
export interface Errand extends Assignment {
  readonly step: number
  /** What the first contact's own cell is likely to bring: 3 it matches itself; the cell is touched 2 wholly, 1 in part, 0 not at all. */
  readonly promise: number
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
    this.#waiting.sort((one, other) => one.promise - other.promise)
  }

  /** As many as are likely to be needed, and as there is room for now. */
  take({ neededCount, roomCount }: { readonly neededCount: number; readonly roomCount: number }): Errand[] {
    const count = Math.min(neededCount, roomCount)
    if (count <= 0) return []
    if (neededCount >= this.count) this.#waiting.sort((one, other) => other.depth - one.depth)
    return this.#waiting.splice(-count).reverse()
  }
}
