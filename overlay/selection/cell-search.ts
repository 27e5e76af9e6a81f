import type { Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import { commonPrefix } from '../placement/index.ts'
import type { Grouping } from './grouping.ts'
import type { SelectionMessage } from './messages.ts'

/** That somebody is in the cell, and how fine it finds it. */
interface Word {
  readonly of: Descriptor
  readonly depth: number
  readonly isNew: boolean
}

/**
 * One search of a node for the cell that it belongs to: whom to ask next, and when enough have said that they are in it. It goes from contact to nearer
 * contact, as a lookup of Kademlia does (Maymounkov and Mazieres 2002, section 2.3), in rounds: one node at a time, and several once an answer is missing. Where the nearest all say that they are
 * elsewhere, the node is alone in its cell.
 */
export class CellSearch {
  readonly #grouping: Grouping
  readonly #self: PeerId
  #asked = new Map<PeerId, Descriptor>()
  readonly #words = new Map<PeerId, Word>()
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

  /**
   * The coarsest that was said of the cell. Who makes it out to be finer would be alone with this node in it; what is too coarse splits by itself.
   * Beside witnesses, a newcomer's guess does not stretch the cell over those who say that they are elsewhere.
   */
  get depth(): number {
    const apartDepth = this.#elsewhereBits + 1
    const guessDepthMin = this.#hasWitnesses ? apartDepth : 0
    const depths = [...this.#words.values()].map(({ depth, isNew }) => (isNew ? Math.max(depth, guessDepthMin) : depth))
    return depths.length > 0 ? Math.min(...depths) : apartDepth
  }

  /**
   * Who is to tell the cell of this node, once it is over; undefined where nobody is there. The nearest witness: the cell may have split since they spoke,
   * as this very node makes it where it is full. Among newcomers, each of whom knows only some of the others, the one that came first.
   */
  get introducer(): PeerId | undefined {
    const [nearest] = this.#witnesses.sort((one, other) => this.#bitsOf(other.of) - this.#bitsOf(one.of))
    const [eldest] = [...this.#words.values()].sort((one, other) => one.of.expiresMs - other.of.expiresMs)
    return (nearest ?? eldest)?.of.peer
  }

  /** The words of those who have been in the cell long enough to know it. */
  get #witnesses(): Word[] {
    return [...this.#words.values()].filter(({ isNew }) => !isNew)
  }

  get #hasWitnesses(): boolean {
    return this.#witnesses.length >= WITNESS_COUNT
  }

  /** Says how many are to be asked at once. */
  beginRound(): number {
    const atOnceCount = this.#awaited.size > 0 ? AT_ONCE_COUNT : 1
    this.#silent = [...this.#silent, ...this.#awaited.keys()].slice(-ASKED_COUNT_MAX)
    this.#awaited.clear()
    if (this.#words.size > 0 && ++this.#foundRoundCount > FOUND_ROUND_COUNT) this.#isOver = true
    // Who has said nothing is not asked again as long as there are others: it may be gone, and nobody stands nearer.
    else if (this.#asked.size >= ASKED_COUNT_MAX || this.#nearestUnasked() === undefined)
      this.#asked = new Map([...this.#words].map(([peer, { of }]) => [peer, of]))
    return atOnceCount
  }

  /** Who is to be asked now, and counts as asked from now on; undefined where nobody is left for this round. */
  takeNext(): PeerId | undefined {
    const next = this.#asked.size < ASKED_COUNT_MAX ? this.#nearestUnasked() : undefined
    if (next === undefined) return undefined
    this.#awaited.set(next.peer, next)
    this.#asked.set(next.peer, next)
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
    if (this.#words.size > 0 || this.#vainCount < VAIN_COUNT) return
    const awaited = [...this.#awaited.values()].filter((one) => !this.#silent.includes(one.peer))
    const unheard = [this.#nearestUnasked(), ...awaited]
    this.#isOver = unheard.every((one) => one === undefined || this.#bitsOf(one) <= this.#elsewhereBits)
  }

  /** Somebody says to be in the cell. Says whether that one was asked: the word of others does not count. */
  noteFound(peer: PeerId, { depth, isNew = false }: SelectionMessage & { readonly type: 'found' }): boolean {
    const asked = this.#asked.get(peer)
    if (asked === undefined) return false
    this.#awaited.delete(peer)
    this.#words.set(peer, { of: asked, depth, isNew })
    // To a newcomer any grid seems one cell at first. On its word alone this node would never ask its true neighbours, nor they hear of it.
    const isLastWord = depth === 0 && (!isNew || this.#hasHeardAll())
    this.#isOver = isLastWord || this.#words.size >= (this.#hasWitnesses ? FOUND_COUNT : FOUND_COUNT_MAX)
    return true
  }

  /** As the first nodes of a grid soon have, none of which can say more. */
  #hasHeardAll(): boolean {
    return this.#words.size === this.#asked.size && this.#nearestUnasked() === undefined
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
      if (bits <= bestBits || descriptor.peer === this.#self || this.#asked.has(descriptor.peer)) return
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
/** So many of them are to have been there for a while. */
const WITNESS_COUNT = 2
/** Members that it hears at most while it asks on for those. */
const FOUND_COUNT_MAX = 10
/** Answers that lead to nobody nearer who lives, before a node takes itself to be alone. */
const VAIN_COUNT = 8
