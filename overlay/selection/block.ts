import { hashOf, keyOf, type Descriptor } from '../descriptor/index.ts'
import type { Interned, PeerId } from '../env/index.ts'

/** The members in one bucket of a cell, sorted by position. It is immutable, so that simulated nodes can share it. */
export class Block implements Interned {
  static readonly EMPTY = new Block([])

  readonly held: readonly Descriptor[]
  /** The XOR of the descriptors' hashes. */
  readonly digest: number

  constructor(held: readonly Descriptor[], digest = held.reduce((sum, member) => sum ^ hashOf(member), 0)) {
    this.held = held
    this.digest = digest
  }

  get count(): number {
    return this.held.length
  }

  /** Returns a peer's index, or the complement of its insertion point. */
  seek(peer: PeerId, key: number): number {
    const { held } = this
    const place = positionOf(key)
    let index = 0
    while (index < held.length && positionOf(keyOf(held[index]!)) < place) index++
    for (; index < held.length && keyOf(held[index]!) === key; index++) if (held[index]!.peer === peer) return index
    return ~index
  }

  /** Returns a copy with a member inserted at `index`. */
  with(index: number, descriptor: Descriptor): Block {
    return new Block(this.held.toSpliced(index, 0, descriptor), this.digest ^ hashOf(descriptor))
  }

  /** Returns a copy with the descriptor at `index` replaced. */
  renewed(index: number, descriptor: Descriptor): Block {
    return new Block(this.held.with(index, descriptor))
  }

  without(index: number): Block {
    return new Block(this.held.toSpliced(index, 1))
  }

  /** Filters the block, returning the same object if nothing is removed. */
  only(stays: (descriptor: Descriptor) => boolean): Block {
    const kept = this.held.filter(stays)
    // Copy the array to drop its spare capacity.
    return kept.length === this.count ? this : new Block(kept.slice())
  }

  equals(other: Block): boolean {
    if (this.digest !== other.digest || this.count !== other.count) return false
    return this.held.every((descriptor, index) => descriptor === other.held[index])
  }
}

/** Returns a node's sort position in a cell. The key's halves are swapped because a home cell shares the high bits. */
export function positionOf(key: number): number {
  return (key << 16) | (key >>> 16)
}
