import { hashOf, keyOf, type Descriptor } from '../descriptor/index.ts'
import type { Interned, PeerId } from '../env/index.ts'

/** The number of array elements per member. */
const STRIDE = 3

/** The members in one bucket of a cell, sorted by position. It is immutable, so that simulated nodes can share it. */
export class Block implements Interned {
  static readonly EMPTY = new Block([], 0)

  readonly count: number
  /** The XOR of the descriptors' hashes. */
  readonly digest: number
  /** Each member's position, hash and descriptor. Searches and comparisons then read no descriptors. */
  readonly #entries: readonly (number | Descriptor)[]

  private constructor(entries: readonly (number | Descriptor)[], digest: number) {
    this.count = (entries.length / STRIDE) | 0
    this.digest = digest
    this.#entries = entries
  }

  at(index: number): Descriptor {
    return this.#entries[STRIDE * index + 2] as Descriptor
  }

  hashAt(index: number): number {
    return this.#entries[STRIDE * index + 1] as number
  }

  /** Returns a peer's index, or the complement of its insertion point. */
  seek(peer: PeerId, key: number): number {
    const entries = this.#entries
    const place = positionOf(key)
    let index = 0
    while (index < this.count && (entries[STRIDE * index] as number) < place) index++
    for (; index < this.count && entries[STRIDE * index] === place; index++)
      if (this.at(index).peer === peer) return index
    return ~index
  }

  /** Returns a copy with a member inserted at `index`. */
  with(index: number, descriptor: Descriptor): Block {
    const hash = hashOf(descriptor)
    return new Block(
      this.#entries.toSpliced(STRIDE * index, 0, positionOf(keyOf(descriptor)), hash, descriptor),
      this.digest ^ hash,
    )
  }

  /** Returns a copy with the descriptor at `index` replaced. */
  renewed(index: number, descriptor: Descriptor): Block {
    return this.without(index).with(index, descriptor)
  }

  without(index: number): Block {
    return new Block(this.#entries.toSpliced(STRIDE * index, STRIDE), this.digest ^ this.hashAt(index))
  }

  /** Filters the block, returning the same object if nothing is removed. */
  only(stays: (descriptor: Descriptor) => boolean): Block {
    const kept: (number | Descriptor)[] = []
    let { digest } = this
    for (let index = 0; index < this.count; index++)
      if (stays(this.at(index))) kept.push(this.#entries[STRIDE * index]!, this.hashAt(index), this.at(index))
      else digest ^= this.hashAt(index)
    // Copy the array to drop its spare capacity.
    return kept.length === this.#entries.length ? this : new Block(kept.slice(), digest)
  }

  equals(other: Block): boolean {
    if (this.digest !== other.digest || this.count !== other.count) return false
    for (let index = 0; index < this.count; index++) if (this.at(index) !== other.at(index)) return false
    return true
  }
}

/** Returns a node's sort position in a cell. The key's halves are swapped because a home cell shares the high bits. */
export function positionOf(key: number): number {
  return (key << 16) | (key >>> 16)
}
