import { hashOf, keyOf, type Descriptor } from '../descriptor/index.ts'
import type { Interned, PeerId } from '../env/index.ts'

/**
 * The members of a cell whose places begin with the same bits, in the order of their places. It never changes: what comes of a change is
 * another block, so that any number of cells can hold the same one.
 */
export class Block implements Interned {
  static readonly EMPTY = new Block([])

  readonly held: readonly Descriptor[]
  /** The exclusive-or of their hashes. */
  readonly digest: number

  constructor(held: readonly Descriptor[], digest = held.reduce((sum, member) => sum ^ hashOf(member), 0)) {
    this.held = held
    this.digest = digest
  }

  get count(): number {
    return this.held.length
  }

  /** Where the peer stands whose key this is, or the complement of where it would. */
  seek(peer: PeerId, key: number): number {
    const { held } = this
    const place = placeOf(key)
    let index = 0
    while (index < held.length && placeOf(keyOf(held[index]!)) < place) index++
    for (; index < held.length && keyOf(held[index]!) === key; index++) if (held[index]!.peer === peer) return index
    return ~index
  }

  /** With one more, who stands at `index`. */
  with(index: number, descriptor: Descriptor): Block {
    return new Block(this.held.toSpliced(index, 0, descriptor), this.digest ^ hashOf(descriptor))
  }

  /** With a newer word of the one at `index`. */
  renewed(index: number, descriptor: Descriptor): Block {
    return new Block(this.held.with(index, descriptor))
  }

  without(index: number): Block {
    return new Block(this.held.toSpliced(index, 1))
  }

  /** Those for which `stays` is true; this block where that is everyone. */
  only(stays: (descriptor: Descriptor) => boolean): Block {
    const kept = this.held.filter(stays)
    // A copy takes no more room than it needs.
    return kept.length === this.count ? this : new Block(kept.slice())
  }

  equals(other: Block): boolean {
    if (this.digest !== other.digest || this.count !== other.count) return false
    return this.held.every((descriptor, index) => descriptor === other.held[index])
  }
}

/** Where a node with this key stands in a cell: the low half first, since in a home cell the high bits of all keys are the same. */
export function placeOf(key: number): number {
  return (key << 16) | (key >>> 16)
}
