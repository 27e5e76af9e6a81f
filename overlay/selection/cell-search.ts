import type { Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import { commonPrefix } from '../placement/index.ts'
import type { Grouping } from './grouping.ts'
import type { SelectionMessage } from './messages.ts'

/**
 * One search of a node for the cell that it belongs to: whom to ask next, and when enough have said that they are in it. It goes from contact to nearer
 * contact, as a lookup of Kademlia does (Maymounkov and Mazieres 2002, section 2.3), in rounds: one node at a time, and several once an answer is missing. Where the nearest all say that they are
 * elsewhere, the node is alone in its cell.
 */
export class CellSearch {
  readonly #grouping: Grouping
  readonly #self: PeerId
  #asked: PeerId[] = []
  /** Who says to be in the cell, and how fine they find it. */
  readonly #foundBy = new Map<PeerId, number>()
  #foundRoundCount = 0
  /** Who was asked in this round, and has not answered. */
  readonly #awaited = new Map<PeerId, Descriptor>()
  /** The last who had not when their round was over. They may be asked again, but are not waited for. */
  #silent: readonly PeerId[] = []
  /** The most bits that this node shares with one who is elsewhere, and how many have answered since and were no nearer. */
  #elsewhereBits = -1
  #vainCount = 0
  #isOver = false

  constructor(grouping: Grouping, self: PeerId) {
    this.#grouping = grouping
    this.#self = self
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** The coarsest that was said of the cell. Who makes it out to be finer would be alone with this node in it; what is too coarse splits by itself. */
  get depth(): number {
    return this.#foundBy.size > 0 ? Math.min(...this.#foundBy.values()) : this.#elsewhereBits + 1
  }

  /** Of those in the cell, once it is over; undefined where there are none. Who has just come itself knows only some of the others. */
  get eldest(): PeerId | undefined {
    const expiryOf = (peer: PeerId): number => this.#grouping.cell.get(peer)?.expiresMs ?? Number.POSITIVE_INFINITY
    return [...this.#foundBy.keys()].sort((one, other) => expiryOf(one) - expiryOf(other))[0]
  }

  /** Says how many are to be asked at once. */
  beginRound(): number {
    const atOnceCount = this.#awaited.size > 0 ? AT_ONCE_COUNT : 1
    this.#silent = [...this.#silent, ...this.#awaited.keys()].slice(-ASKED_COUNT_MAX)
    this.#awaited.clear()
    if (this.#foundBy.size > 0 && ++this.#foundRoundCount > FOUND_ROUND_COUNT) this.#isOver = true
    // Who has said nothing is not asked again as long as there are others: it may be gone, and nobody stands nearer.
    else if (this.#asked.length >= ASKED_COUNT_MAX || this.#nearestUnasked() === undefined)
      this.#asked = [...this.#foundBy.keys()]
    return atOnceCount
  }

  /** Who is to be asked now, and counts as asked from now on; undefined where nobody is left for this round. */
  takeNext(): PeerId | undefined {
    const next = this.#asked.length < ASKED_COUNT_MAX ? this.#nearestUnasked() : undefined
    if (next === undefined) return undefined
    this.#awaited.set(next.peer, next)
    this.#asked.push(next.peer)
    return next.peer
  }

  /** Somebody has named nearer nodes, being elsewhere itself. */
  noteElsewhere(peer: PeerId): void {
    const asked = this.#awaited.get(peer)
    if (asked === undefined) return
    this.#awaited.delete(peer)
    const bits = this.#bitsOf(asked)
    this.#vainCount = bits > this.#elsewhereBits ? 0 : this.#vainCount + 1
    this.#elsewhereBits = Math.max(this.#elsewhereBits, bits)
    if (this.#foundBy.size > 0 || this.#vainCount < VAIN_COUNT) return
    const awaited = [...this.#awaited.values()].filter((one) => !this.#silent.includes(one.peer))
    const unheard = [this.#nearestUnasked(), ...awaited]
    this.#isOver = unheard.every((one) => one === undefined || this.#bitsOf(one) <= this.#elsewhereBits)
  }

  /** Somebody says to be in the cell. Says whether that one was asked: the word of others does not count. */
  noteFound(peer: PeerId, { depth, isSeeking }: SelectionMessage & { readonly type: 'found' }): boolean {
    if (!this.#asked.includes(peer)) return false
    this.#awaited.delete(peer)
    this.#foundBy.set(peer, depth)
    // To who is seeking itself any grid seems one cell at first. On its word alone this node would never ask its true neighbours, nor they hear of it.
    const isLastWord = depth === 0 && (!isSeeking || this.#hasHeardAll())
    this.#isOver = isLastWord || this.#foundBy.size >= FOUND_COUNT
    return true
  }

  /** As the first nodes of a grid soon have, none of which can say more. */
  #hasHeardAll(): boolean {
    return this.#foundBy.size === this.#asked.length && this.#nearestUnasked() === undefined
  }

  #bitsOf(descriptor: Descriptor): number {
    return commonPrefix(this.#grouping.keyOf(descriptor), this.#grouping.ownKey)
  }

  #nearestUnasked(): Descriptor | undefined {
    const { cell, contacts } = this.#grouping
    let best: Descriptor | undefined
    let bestBits = -1
    const look = (descriptor: Descriptor): void => {
      const bits = this.#bitsOf(descriptor)
      if (bits <= bestBits || descriptor.peer === this.#self || this.#asked.includes(descriptor.peer)) return
      best = descriptor
      bestBits = bits
    }
    for (const descriptor of cell.descriptors()) look(descriptor)
    if (best === undefined) for (const descriptor of contacts.descriptors()) look(descriptor)
    return best
  }
}

/** Nodes asked before any is asked again. */
const ASKED_COUNT_MAX = 32
/** Kademlia's alpha. Alone, each node that is gone would cost a round. */
const AT_ONCE_COUNT = 3
/** Members that a node wants to hear of its cell, and for how many more rounds it waits once it has heard one. */
const FOUND_COUNT = 5
const FOUND_ROUND_COUNT = 2
/** Answers that lead to nobody nearer who lives, before a node takes itself to be alone. */
const VAIN_COUNT = 8
