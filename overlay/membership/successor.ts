import { keyOf, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { MemberTable } from './member-table.ts'

/**
 * Tracks the live member whose key follows this node's. With random targets alone, 1% of failures go unprobed for
 * almost five intervals. If every node also probes its successor regularly, that wait has a short upper bound.
 */
export class Successor {
  readonly #table: MemberTable
  readonly #ownKey: number
  #member: Descriptor | undefined

  constructor(table: MemberTable, own: Descriptor) {
    this.#table = table
    this.#ownKey = keyOf(own)
  }

  /** Returns the first member after this node that is not `isSkipped`, so that adjacent failures are found too. */
  find(isSkipped: (peer: PeerId) => boolean): PeerId | undefined {
    this.#member ??= this.#nearest(() => false)
    return (this.#member && isSkipped(this.#member.peer) ? this.#nearest(isSkipped) : this.#member)?.peer
  }

  noteLiving(member: Descriptor): void {
    if (this.#member !== undefined && this.#isNearer(member, this.#member)) this.#member = member
  }

  noteGone(peer: PeerId): void {
    if (this.#member?.peer === peer) this.#member = undefined
  }

  #nearest(isSkipped: (peer: PeerId) => boolean): Descriptor | undefined {
    let nearest: Descriptor | undefined
    for (const member of this.#table.living())
      if ((nearest === undefined || this.#isNearer(member, nearest)) && !isSkipped(member.peer)) nearest = member
    return nearest
  }

  #isNearer(one: Descriptor, other: Descriptor): boolean {
    return (keyOf(one) - this.#ownKey) >>> 0 < (keyOf(other) - this.#ownKey) >>> 0
  }
}
