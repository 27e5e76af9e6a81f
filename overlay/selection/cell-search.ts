import type { Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import { commonPrefix } from '../layout/index.ts'
import type { Grouping } from './grouping.ts'
import type { SelectionMessage } from './messages.ts'

/** A node's confirmation that it is in the cell, with the depth that it sees. */
interface Confirmation {
  readonly of: Descriptor
  readonly depth: number
  readonly isNew: boolean
}

/**
 * Finds a node's cell with an iterative lookup, as in Kademlia (Maymounkov and Mazieres 2002, section 2.3). It asks one
 * node at a time, or several after a missing reply, until enough members confirm. If all the closest nodes are in other
 * cells, the node is alone in its own.
 */
export class CellSearch {
  readonly isFilling: boolean
  readonly #grouping: Grouping
  readonly #self: PeerId
  #asked = new Map<PeerId, Descriptor>()
  readonly #confirmations = new Map<PeerId, Confirmation>()
  #foundRoundCount = 0
  /** The nodes asked in this round that have not replied. */
  readonly #awaited = new Map<PeerId, Descriptor>()
  /** Nodes that recently failed to reply. They can be asked again but are not waited for. */
  #silent: readonly PeerId[] = []
  /** The longest prefix shared with a node in another cell. `#noProgressCount` counts replies since it last grew. */
  #elsewhereBits = -1
  #noProgressCount = 0
  #isOver = false

  /** `isFilling` means that the layout is new, so that the cell has no established members to wait for. */
  constructor(grouping: Grouping, self: PeerId, isFilling = false) {
    this.isFilling = isFilling
    this.#grouping = grouping
    this.#self = self
  }

  /** Whether the members that confirmed have sent enough contacts. In a new layout they have few to offer. */
  get hasContacts(): boolean {
    return this.#confirmations.size >= (this.isFilling ? 1 : FOUND_COUNT)
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /**
   * The smallest depth reported. Overstating it would let an attacker isolate this node, whereas an oversized cell
   * splits by itself. If established members have replied, a new node's guess cannot extend the cell over nodes that
   * say they are outside it.
   */
  get depth(): number {
    const apartDepth = this.#elsewhereBits + 1
    const guessDepthMin = this.#hasEstablishedMembers ? apartDepth : 0
    const depths = [...this.#confirmations.values()].map(({ depth, isNew }) =>
      isNew ? Math.max(depth, guessDepthMin) : depth,
    )
    return depths.length > 0 ? Math.min(...depths) : apartDepth
  }

  /**
   * The member that should announce this node, or undefined if there is none. It is the closest established member,
   * since the cell may have split, possibly because of this node. Among new nodes only, it is the oldest, which knows
   * the most.
   */
  get introducer(): PeerId | undefined {
    const [nearest] = this.#establishedMembers.sort((one, other) => this.#bitsOf(other.of) - this.#bitsOf(one.of))
    const [eldest] = [...this.#confirmations.values()].sort((one, other) => one.of.expiresMs - other.of.expiresMs)
    return (nearest ?? eldest)?.of.peer
  }

  get hasEstablishedIntroducer(): boolean {
    return this.#establishedMembers.length > 0
  }

  /** The confirmations from members that have been in the cell long enough to know it. */
  get #establishedMembers(): Confirmation[] {
    return [...this.#confirmations.values()].filter(({ isNew }) => !isNew)
  }

  get #hasEstablishedMembers(): boolean {
    return this.#establishedMembers.length >= ESTABLISHED_COUNT
  }

  /** Starts a round and returns how many nodes to ask in parallel. */
  beginRound(): number {
    const atOnceCount = this.#awaited.size > 0 ? AT_ONCE_COUNT : 1
    this.#silent = [...this.#silent, ...this.#awaited.keys()].slice(-ASKED_COUNT_MAX)
    this.#awaited.clear()
    if (this.#confirmations.size > 0 && ++this.#foundRoundCount > FOUND_ROUND_COUNT) this.#isOver = true
    // Retry unresponsive nodes only after all others, or a dead closest node would block the lookup.
    else if (this.#asked.size >= ASKED_COUNT_MAX || this.#nearestUnasked() === undefined)
      this.#asked = new Map([...this.#confirmations].map(([peer, { of }]) => [peer, of]))
    return atOnceCount
  }

  /** Returns the next node to ask and marks it as asked, or returns undefined if this round has none left. */
  takeNext(): PeerId | undefined {
    const next = this.#asked.size < ASKED_COUNT_MAX ? this.#nearestUnasked() : undefined
    if (next === undefined) return undefined
    this.#awaited.set(next.peer, next)
    this.#asked.set(next.peer, next)
    return next.peer
  }

  /** Records a referral from a node in another cell. */
  noteElsewhere(peer: PeerId): void {
    const asked = this.#awaited.get(peer)
    if (asked === undefined) return
    this.#awaited.delete(peer)
    const bits = this.#bitsOf(asked)
    this.#noProgressCount = bits > this.#elsewhereBits ? 0 : this.#noProgressCount + 1
    this.#elsewhereBits = Math.max(this.#elsewhereBits, bits)
    if (this.#confirmations.size > 0 || this.#noProgressCount < NO_PROGRESS_COUNT) return
    const awaited = [...this.#awaited.values()].filter((one) => !this.#silent.includes(one.peer))
    const unheard = [this.#nearestUnasked(), ...awaited]
    this.#isOver = unheard.every((one) => one === undefined || this.#bitsOf(one) <= this.#elsewhereBits)
  }

  /** Records a member's confirmation. Returns false and ignores it if it was unsolicited. */
  noteFound(peer: PeerId, { depth, isNew = false }: SelectionMessage & { readonly type: 'found' }): boolean {
    const asked = this.#asked.get(peer)
    if (asked === undefined) return false
    this.#awaited.delete(peer)
    // A cell that holds both nodes is no deeper than their common prefix, whatever a liar says.
    this.#confirmations.set(peer, { of: asked, depth: Math.min(depth, this.#bitsOf(asked)), isNew })
    // Every grid looks like one cell to a new node. Trusting that alone would keep this node from finding its
    // neighbours.
    const isConclusive = depth === 0 && (!isNew || this.#hasHeardAll())
    this.#isOver =
      isConclusive ||
      this.#confirmations.size >= (this.isFilling || this.#hasEstablishedMembers ? FOUND_COUNT : FOUND_COUNT_MAX)
    return true
  }

  /** Returns whether every known node has confirmed, as happens among the first nodes of a grid. */
  #hasHeardAll(): boolean {
    return this.#confirmations.size === this.#asked.size && this.#nearestUnasked() === undefined
  }

  #bitsOf(descriptor: Descriptor): number {
    return commonPrefix(this.#grouping.keyOf(descriptor), this.#grouping.ownKey)
  }

  #nearestUnasked(): Descriptor | undefined {
    const { cell, contacts } = this.#grouping
    const isUnasked = ({ peer }: Descriptor): boolean => peer !== this.#self && !this.#asked.has(peer)
    return this.#nearestOf(cell.descriptors(), isUnasked) ?? this.#nearestOf(contacts.descriptors(), isUnasked)
  }

  #nearestOf(known: readonly Descriptor[], isFit: (descriptor: Descriptor) => boolean): Descriptor | undefined {
    const { keyOf, ownKey } = this.#grouping
    let best: Descriptor | undefined
    let bestBits = -1
    for (const descriptor of known) {
      const bits = commonPrefix(keyOf(descriptor), ownKey)
      if (bits <= bestBits || !isFit(descriptor)) continue
      best = descriptor
      bestBits = bits
    }
    return best
  }
}

/** The number of distinct nodes that a lookup queries before it repeats any. */
const ASKED_COUNT_MAX = 32
/** Kademlia's alpha. Without parallel requests, each dead node would cost a round. */
const AT_ONCE_COUNT = 3
/** The number of confirmations wanted. The lookup ends at most `FOUND_ROUND_COUNT` rounds after the first. */
const FOUND_COUNT = 5
const FOUND_ROUND_COUNT = 2
/** The number of confirmations wanted from established members. */
const ESTABLISHED_COUNT = 2
/** The limit on confirmations while waiting for established members. */
const FOUND_COUNT_MAX = 10
/** The number of replies without progress after which a node concludes that it is alone. */
const NO_PROGRESS_COUNT = 8
