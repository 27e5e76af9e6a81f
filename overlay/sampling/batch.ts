import { keyOf, type Descriptor } from '../descriptor/index.ts'
import type { BatchedProtocol, PeerId } from '../env/index.ts'
import { PeerTable } from './peer-table.ts'
import { CYCLE, type SamplingBatchEnv, type SamplingEvent, type SamplingTimer } from './events.ts'
import { ENTRY_COUNT_MAX, type SamplingMessage } from './messages.ts'
import { SAMPLING_DEFAULTS, type SamplingOptions } from './options.ts'
import { PASSIVE_FEW_COUNT, PASSIVE_QUICK_COUNT, PassiveViews } from './passive-views.ts'
import { helloSlotOf, Bootstrap, SEED_COUNT_MAX } from './bootstrap.ts'
import { Views } from './views.ts'
import * as layout from './words.ts'

const { ageIn, entryOf, HELLO_COUNT, isSamePeer, MESSAGE, NO_PEER, NUMBER_MASK, REPLY, ROW, SHUFFLE } = layout

/** Returns the members, if the node monitors the whole grid. Only a peer outside them can reveal a partition. */
export type WholeGrid = () => { isWatched(peer: PeerId): boolean } | undefined

/**
 * Peer sampling gives each node a small view of random live nodes, whatever the grid's size. Once per cycle a node
 * swaps part of its view, plus its own descriptor, with its oldest entry. An entry that does not reply is dropped, so
 * dead nodes disappear within one cycle per view slot. Links are swapped rather than copied, which keeps in-degrees
 * balanced.
 *
 * This is Cyclon (Voulgaris, Gavidia and van Steen, "CYCLON: Inexpensive Membership Management for Unstructured P2P
 * Overlays", 2005, section 3) with these additions:
 * - After a timeout the next oldest entry is tried in the same cycle, up to `retryCount` times.
 * - A peer that replies stays in the view while there are empty slots. Otherwise a grid smaller than the view would
 *   lose links needlessly.
 * - The host persists a passive view of past peers (HyParView: Leitao, Pereira and Rodrigues 2007). A node with an
 *   empty view tries these and its seeds indefinitely. To heal partitions it also contacts one occasionally, or every
 *   cycle if its view has collapsed to a few nodes.
 * - Entries offered in a pending shuffle are not offered again, since overlapping shuffles would duplicate links.
 * - A node that knows the whole grid, or has a secure sample of it, shuffles rarely and with fewer entries.
 * - Descriptors are signed, a reply is accepted once and only for its own shuffle, shuffles are rate-limited per peer,
 *   and a full view accepts only a few swaps per cycle.
 *
 * Colluding nodes can still capture the views within tens of cycles; `SecureSampling` defends against that.
 *
 * All state and messages are integers (see words.ts), so one instance can run all nodes of a simulation, or a daemon's
 * single node. `Sampling` handles peer ids, descriptors and verification.
 */
export class SamplingBatch implements BatchedProtocol<SamplingMessage, SamplingTimer, SamplingEvent> {
  readonly types = ['shuffle', 'shuffle-reply'] as const
  readonly wordCountMax: number
  readonly options: SamplingOptions
  /** Whether the batch has a single node. The peer table can then evict peers that the node does not reference. */
  readonly isSingleNode: boolean
  readonly peerTable: PeerTable
  readonly views: Views
  readonly passiveViews: PassiveViews
  readonly bootstrap: Bootstrap
  readonly #words: Int32Array
  /** Getters for the nodes whose descriptor can change, by node index. */
  readonly #readers = new Map<number, () => Descriptor>()
  /** The `knowsAll` callbacks, by node index. */
  readonly #knowing = new Map<number, () => boolean>()
  readonly #wholeGrids = new Map<number, WholeGrid>()
  /** The buffer for the outgoing message. */
  readonly #draft: Int32Array
  /** The view range [start, end) that was sent to the current shuffle partner. */
  #givenStart = 0
  #givenEnd = 0

  /**
   * Allocates space for `nodesCountMax` nodes. Further descriptors are ignored, and further nodes throw a `RangeError`.
   */
  constructor(options: Partial<SamplingOptions> & { readonly nodesCountMax: number }) {
    const { nodesCountMax: count, ...others } = options
    this.options = { ...SAMPLING_DEFAULTS, ...others }
    const { viewSize, shuffleSize, passiveCountMax } = this.options
    this.isSingleNode = count === 1
    const heldCountMax = viewSize + passiveCountMax + 2 * SEED_COUNT_MAX + HELLO_COUNT + SPARE_COUNT
    this.peerTable = new PeerTable({ countMax: this.isSingleNode ? heldCountMax : count })
    this.views = new Views(this.peerTable, { size: viewSize, count })
    this.passiveViews = new PassiveViews(this.views, { ...this.options, count })
    const ownOf = (batchIndex: number): number => this.#ownOf(this.views.rowOf(batchIndex))
    this.bootstrap = new Bootstrap({ views: this.views, passiveViews: this.passiveViews, ownOf }, this.options)
    this.#words = this.views.words
    this.wordCountMax = MESSAGE.entries + shuffleSize
    this.#draft = new Int32Array(this.wordCountMax)
  }

  /** Adds a node with an empty view and returns its index. A restarted node reuses its old index. */
  open(own: Descriptor | (() => Descriptor), knowsAll?: () => boolean, wholeGrid?: WholeGrid): number {
    const isRead = typeof own === 'function'
    const number = this.peerTable.numberOf(isRead ? own() : own)
    const batchIndex = number >> 1
    const row = this.views.open(batchIndex)
    this.#words[row + ROW.own] = number
    this.#words[row + ROW.isOwnRead] = isRead ? 1 : 0
    this.#words[row + ROW.asked] = NO_PEER
    if (isRead) this.#readers.set(batchIndex, own)
    else this.#readers.delete(batchIndex)
    if (knowsAll) this.#knowing.set(batchIndex, knowsAll)
    else this.#knowing.delete(batchIndex)
    if (wholeGrid) this.#wholeGrids.set(batchIndex, wholeGrid)
    else this.#wholeGrids.delete(batchIndex)
    this.passiveViews.open(batchIndex)
    this.bootstrap.open(batchIndex)
    return batchIndex
  }

  startAt(batchIndex: number, env: SamplingBatchEnv): void {
    env.wakeAfter(env.rng.below(Math.max(1, this.options.firstCycleMs)), CYCLE)
    this.bootstrap.start(batchIndex, env)
  }

  wakeAt(batchIndex: number, timer: SamplingTimer, env: SamplingBatchEnv): void {
    if (typeof timer === 'number') this.#onShuffleTimeout(batchIndex, timer, env)
    else if (timer === CYCLE) this.#runCycle(batchIndex, env)
    else this.bootstrap.retry(batchIndex, env)
  }

  receiveAt(batchIndex: number, message: Int32Array, at: number, env: SamplingBatchEnv): void {
    const from = message[at + MESSAGE.from]!
    const round = message[at + MESSAGE.round]!
    const isTaken =
      message[at + MESSAGE.type] === SHUFFLE
        ? this.answer(batchIndex, round, from, message[at + MESSAGE.count]!, env)
        : this.acceptReply(batchIndex, round, from, env)
    if (isTaken) this.take(batchIndex, message, at, env)
  }

  /**
   * Replies to a shuffle and returns whether to merge the offered entries. Only a few shuffles per cycle are merged, so
   * that an attacker cannot fill a view by asking often. For the others the reply is a copy, not a swap. It then holds
   * one entry to replace the link that the sender used up, and more only if the sender offered few. Otherwise a popular
   * node would make its view's entries equally popular.
   */
  answer(batchIndex: number, round: number, from: number, offeredCount: number, env: SamplingBatchEnv): boolean {
    const { views } = this
    const shuffleSize = this.#shuffleSizeAt(batchIndex)
    const words = this.#words
    const row = views.rowOf(batchIndex)
    const isUnderfilled = views.isUnderfilled(row)
    const isTaken = isUnderfilled || ++words[row + ROW.takenCount]! <= TAKEN_COUNT_MAX
    const keptBackCount = isUnderfilled ? 1 : isTaken ? 0 : Math.min(Math.max(offeredCount, 1), shuffleSize) - 1
    const end = views.draw(row, shuffleSize - keptBackCount, env.rng, this.#draft, MESSAGE.entries)
    this.#givenStart = words[row + ROW.onOffer]!
    this.#givenEnd = this.#givenStart + end - MESSAGE.entries
    this.#send(row, REPLY, round, from, isUnderfilled ? this.#addOwn(row, end) : end, env)
    return isTaken
  }

  /** Returns whether a reply was expected and should be merged. */
  acceptReply(batchIndex: number, round: number, from: number, env: SamplingBatchEnv): boolean {
    this.#givenStart = 0
    this.#givenEnd = 0
    return this.#completeShuffle(batchIndex, round, from, env) || this.bootstrap.isAnswered(batchIndex, round, from)
  }

  /** Merges the current partner's entries, first into empty slots and then over the entries sent to it. */
  take(batchIndex: number, message: Int32Array, at: number, env: SamplingBatchEnv): void {
    const words = this.#words
    const row = this.views.rowOf(batchIndex)
    const taken = this.views.merge(row, message, at, this.#givenStart, this.#givenEnd)
    if (words[row + ROW.passiveCount]! < PASSIVE_QUICK_COUNT) this.passiveViews.learnAll(batchIndex, message, at, env)
    if (taken !== 0 && env.hasListener) {
      const descriptors = this.#describe(message, at).filter((_, index) => (taken >> index) & 1)
      env.emit({ type: 'heard', descriptors, from: this.peerTable.peerAt(message[at + MESSAGE.from]!) })
    }
    if (words[row + ROW.passiveCount]! <= PASSIVE_FEW_COUNT) this.passiveViews.store(batchIndex, env)
  }

  get words(): Int32Array {
    return this.#words
  }

  hostWordsAt(batchIndex: number): number {
    return this.views.rowOf(batchIndex) + ROW.host
  }

  prefetch(batchIndexes: Int32Array, count: number): number {
    return this.views.touch(batchIndexes, count)
  }

  peerAt(batchIndex: number): PeerId {
    return this.peerTable.peerAt(2 * batchIndex)
  }

  messageOf(message: Int32Array, at: number): SamplingMessage {
    const descriptors = this.#describe(message, at)
    const first = at + MESSAGE.entries
    return {
      type: this.types[message[at + MESSAGE.type]!]!,
      round: message[at + MESSAGE.round]!,
      descriptors,
      marks: descriptors.flatMap((descriptor, index) => [keyOf(descriptor), ageIn(message[first + index]!)]),
    }
  }

  /** Frees space in the peer table for `count` more peers, if eviction is possible. */
  ensureCapacity(count: number): void {
    if (this.peerTable.capacityLeft >= count || !this.isSingleNode) return
    const row = this.views.rowOf(0)
    const [own, asked] = [this.#words[row + ROW.own]!, this.#words[row + ROW.asked]!]
    this.peerTable.keepOnly([
      own,
      asked,
      ...this.views.numbers(row),
      ...this.passiveViews.numbers(0),
      ...this.bootstrap.numbers(0),
    ])
  }

  #runCycle(batchIndex: number, env: SamplingBatchEnv): void {
    const { cycleMs, firstCycleMs, firstCycleCount, passiveCycleCount, retryCount } = this.options
    const words = this.#words
    const row = this.views.rowOf(batchIndex)
    const cycle = ++words[row + ROW.cycle]!
    words[row + ROW.takenCount] = 0
    env.wakeAfter(cycle < firstCycleCount ? firstCycleMs : cycleMs, CYCLE)
    if (words[row + ROW.isPassiveDirty] !== 0) this.passiveViews.store(batchIndex, env)
    if (words[row + ROW.count] === 0) return this.bootstrap.start(batchIndex, env)
    const members = this.#wholeGrids.get(batchIndex)?.()
    const isResting = members ? cycle % WHOLE_GRID_REST_CYCLES !== 0 : this.#isResting(batchIndex, cycle)
    if (!isResting) this.#shuffleWithOldest(batchIndex, retryCount, env)
    // Randomised, so that nodes that started together do not all do this in the same cycle.
    if (this.#isStranded(row) || env.rng.below(passiveCycleCount) === 0)
      this.bootstrap.contactPastPeer(batchIndex, env, members)
  }

  /** Returns whether the view has collapsed. If 90% of a large grid fails, some survivors know only each other. */
  #isStranded(row: number): boolean {
    return (
      this.#words[row + ROW.count]! <= ISLAND_COUNT_MAX && this.#words[row + ROW.passiveCount]! >= PASSIVE_QUICK_COUNT
    )
  }

  /** Returns whether to skip this shuffle. In a small grid, shuffles add nothing but would be most of the traffic. */
  #isResting(batchIndex: number, cycle: number): boolean {
    return cycle % REST_CYCLES !== 0 && this.#knowing.get(batchIndex)?.() === true
  }

  #shuffleSizeAt(batchIndex: number): number {
    const { shuffleSize } = this.options
    if (this.#wholeGrids.get(batchIndex)?.()) return Math.min(shuffleSize, WHOLE_GRID_SHUFFLE_SIZE)
    return this.#knowing.get(batchIndex)?.() ? Math.ceil(shuffleSize / 2) : shuffleSize
  }

  #shuffleWithOldest(batchIndex: number, retriesLeft: number, env: SamplingBatchEnv): void {
    const { views } = this
    const words = this.#words
    const row = views.rowOf(batchIndex)
    views.settle(row)
    words[row + ROW.asked] = NO_PEER
    if (words[row + ROW.count] === 0) return this.bootstrap.start(batchIndex, env)
    const asked = views.takeOldest(row)
    const end = views.drawOffer(row, this.#shuffleSizeAt(batchIndex) - 1, env.rng, this.#draft, MESSAGE.entries)
    const round = ++words[row + ROW.round]!
    words[row + ROW.asked] = asked
    words[row + ROW.askedRound] = round
    words[helloSlotOf(row, round)] = NO_PEER
    words[row + ROW.retriesLeft] = retriesLeft
    this.#send(row, SHUFFLE, round, asked, this.#addOwn(row, end), env)
    env.wakeAfter(this.options.replyTimeoutMs, round)
  }

  /** Handles a shuffle's timeout. The peer left the view when it was asked; later shuffles have their own timers. */
  #onShuffleTimeout(batchIndex: number, round: number, env: SamplingBatchEnv): void {
    const words = this.#words
    const row = this.views.rowOf(batchIndex)
    const asked = words[row + ROW.asked]!
    if (asked === NO_PEER || round !== words[row + ROW.askedRound]) return
    words[row + ROW.asked] = NO_PEER
    this.views.settle(row)
    if (env.hasListener) env.emit({ type: 'silent', peer: this.peerTable.peerAt(asked) })
    const retriesLeft = words[row + ROW.retriesLeft]!
    if (retriesLeft > 0) this.#shuffleWithOldest(batchIndex, retriesLeft - 1, env)
  }

  /** Completes the pending shuffle if this reply belongs to it, and returns whether it did. */
  #completeShuffle(batchIndex: number, round: number, from: number, env: SamplingBatchEnv): boolean {
    const words = this.#words
    const row = this.views.rowOf(batchIndex)
    const asked = words[row + ROW.asked]!
    if (asked === NO_PEER || words[row + ROW.askedRound] !== round || !isSamePeer(asked, from)) return false
    words[row + ROW.asked] = NO_PEER
    this.#givenEnd = this.views.settle(row)
    // Update the passive view only occasionally: it changes slowly, and each update scans it.
    if (words[row + ROW.cycle]! % PASSIVE_EVERY_CYCLES === 0) this.passiveViews.learn(batchIndex, asked, env)
    return true
  }

  #send(row: number, type: number, round: number, to: number, end: number, env: SamplingBatchEnv): void {
    const draft = this.#draft
    draft[MESSAGE.type] = type
    draft[MESSAGE.round] = round
    draft[MESSAGE.from] = this.#words[row + ROW.own]!
    draft[MESSAGE.count] = end - MESSAGE.entries
    env.sendPacked(to >> 1, draft, end)
  }

  /** Appends the node's own descriptor to the outgoing message and returns the new length. */
  #addOwn(row: number, end: number): number {
    this.#draft[end] = entryOf(this.#ownOf(row), 0)
    return end + 1
  }

  /** Returns the number that identifies a node's newest descriptor. */
  #ownOf(row: number): number {
    const words = this.#words
    const number = words[row + ROW.own]!
    if (words[row + ROW.isOwnRead] === 0) return number
    const own = this.#readers.get(number >> 1)!()
    return own === this.peerTable.at(number) ? number : (words[row + ROW.own] = this.peerTable.numberOf(own))
  }

  #describe(message: Int32Array, at: number): Descriptor[] {
    const first = at + MESSAGE.entries
    const descriptors: Descriptor[] = []
    for (let entry = first; entry < first + message[at + MESSAGE.count]!; entry++)
      descriptors.push(this.peerTable.at(message[entry]! & NUMBER_MASK))
    return descriptors
  }
}

/** Spare peer table capacity for a single node, to hold an incoming message's entries and sender. */
const SPARE_COUNT = 2 * ENTRY_COUNT_MAX
/** A node with a secure sample still shuffles at this interval, in cycles, so that partitions heal. */
const REST_CYCLES = 6
/** The interval for a node that monitors the whole grid. Each shuffle may cost it a new connection. */
const WHOLE_GRID_REST_CYCLES = 48
/** Such a node fills its view from the members. A few entries are enough to lead a stranger to the others. */
const WHOLE_GRID_SHUFFLE_SIZE = 2
/** The view size up to which a node suspects that it is in a small group cut off from the grid. */
const ISLAND_COUNT_MAX = 4
/** The interval, in cycles, at which a shuffle partner is added to the passive view. */
const PASSIVE_EVERY_CYCLES = 4
/**
 * The limit on incoming shuffles that a full view merges per cycle. Arrivals are Poisson with mean 1, so honest traffic
 * exceeds it in 1 of 270 cycles.
 */
const TAKEN_COUNT_MAX = 4
