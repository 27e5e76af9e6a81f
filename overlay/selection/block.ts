import type { Descriptor } from '../descriptor/index.ts'
import type { Interned, PeerId } from '../env/index.ts'

/**
 * The members of a cell whose places begin with the same bits, in the order of their places. It never changes: what comes of a change is
 * another block, so that any number of cells can hold the same one.
 */
export class Block implements Interned {
  static readonly EMPTY = new Block([], [])

  readonly held: readonly Descriptor[]
  /**
   * For each of them in turn its place and its hash, as in a `Batch`. Nearly all questions are answered by these two, and to look for them in
   * the descriptors is to fetch each from memory.
   */
  readonly marks: readonly number[]
  /** The exclusive-or of the hashes. */
  readonly digest: number

  constructor(held: readonly Descriptor[], marks: readonly number[]) {
    this.held = held
    this.marks = marks
    let digest = 0
    for (let at = 1; at < marks.length; at += 2) digest ^= marks[at]!
    this.digest = digest
  }

  get count(): number {
    return this.held.length
  }

  /** The index of the first member at `place` or after it. */
  lowerBound(place: number): number {
    const { marks } = this
    let at = 0
    while (at < marks.length && marks[at]! < place) at += 2
    return at >> 1
  }

  /** Where the peer stands, or the complement of where it would. */
  seek(peer: PeerId, place: number): number {
    let index = this.lowerBound(place)
    for (; index < this.count && this.marks[2 * index] === place; index++)
      if (this.held[index]!.peer === peer) return index
    return ~index
  }

  /** With one more, who stands at `index`. */
  with(index: number, descriptor: Descriptor, place: number, hash: number): Block {
    return new Block(this.held.toSpliced(index, 0, descriptor), this.marks.toSpliced(2 * index, 0, place, hash))
  }

  /** With a newer word of the one at `index`. */
  renewed(index: number, descriptor: Descriptor, hash: number): Block {
    return new Block(this.held.with(index, descriptor), this.marks.with(2 * index + 1, hash))
  }

  without(index: number): Block {
    return new Block(this.held.toSpliced(index, 1), this.marks.toSpliced(2 * index, 2))
  }

  /** Those for which `stays` is true; this block where that is everyone. */
  only(stays: (descriptor: Descriptor) => boolean): Block {
    const [held, marks]: [Descriptor[], number[]] = [[], []]
    for (const [index, descriptor] of this.held.entries()) {
      if (!stays(descriptor)) continue
      held.push(descriptor)
      marks.push(this.marks[2 * index]!, this.marks[2 * index + 1]!)
    }
    // Copies take no more room than they need.
    return held.length === this.count ? this : new Block(held.slice(), marks.slice())
  }

  equals(other: Block): boolean {
    if (this.digest !== other.digest || this.count !== other.count) return false
    return this.held.every((descriptor, index) => descriptor === other.held[index])
  }
}
