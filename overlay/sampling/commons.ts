import { keyOf, type Descriptor } from '../descriptor/index.ts'
import type { BatchedProtocol, PeerId } from '../env/index.ts'
import { Book } from './book.ts'
import { CYCLE, type PlaceEnv, type SamplingEvent, type SamplingTimer } from './events.ts'
import { ENTRY_COUNT_MAX, type SamplingMessage } from './messages.ts'
import { SAMPLING_DEFAULTS, type SamplingOptions } from './options.ts'
import { RESERVE_FEW_COUNT, RESERVE_QUICK_COUNT, Reserves } from './reserves.ts'
import { greetedAt, Search, SEED_COUNT_MAX } from './search.ts'
import { Views } from './views.ts'
import * as layout from './words.ts'

const { ageIn, entryOf, GREETED_COUNT, isSamePeer, MESSAGE, NOBODY, NUMBER_MASK, REPLY, ROW, SHUFFLE } = layout

/**
 * Sampling keeps a few random live nodes at hand, however large the grid is. Each node holds a small view. Once a cycle it
 * takes the peer that it has not heard of for the longest, and the two swap some of what they hold, the asker's own fresh
 * descriptor among it. Since the oldest is always asked first, and dropped when silent, the dead are washed out within a
 * cycle for each slot of the view; since links are swapped and not copied, nobody is known by many more than others are.
 *
 * This is Cyclon (Voulgaris, Gavidia and van Steen, "CYCLON: Inexpensive Membership Management for Unstructured P2P
 * Overlays", 2005, section 3) with these additions:
 * - A silent peer is replaced by the next oldest within the same cycle, up to `retryCount` times; the dead go sooner.
 * - While the view has empty slots, an asked peer that answered stays in it. Cyclon gives the link away, which leaves
 *   grids smaller than the view without links that they have room for.
 * - A reserve of past peers (HyParView's passive view: Leitao, Pereira and Rodrigues 2007) is kept on disk by the host.
 *   With an empty view, seeds and reserve are tried for ever; now and then one is asked even so, which joins halves of a
 *   grid that have forgotten each other, and in each cycle by who is left with a few of many.
 * - What was offered to one peer is offered to no other until that one has answered or was given up: shuffles overlap, and
 *   links would double.
 * - In a grid so small that each node knows all others it shuffles rarely.
 * - Descriptors are signed by their nodes, a reply counts only for the shuffle that it answers and only once, a peer may
 *   start no more shuffles than a rate allows, and a full view swaps with a few askers in a cycle.
 * What is not here: nodes that name only each other still win the views, within tens of cycles. See docs/decisions/0005.
 *
 * All of it is done on whole numbers: a node is a row of them, a peer a number in a book, a message a few (see words.ts). So one of these
 * runs all nodes of a simulation, or the one of a daemon. Names, descriptors and who is to be believed are the matter of `Sampling`.
 */
export class SamplingCommons implements BatchedProtocol<SamplingMessage, SamplingTimer, SamplingEvent> {
  readonly types = ['shuffle', 'shuffle-reply'] as const
  readonly wordCountMax: number
  readonly options: SamplingOptions
  /** Whether it is for one node: the book then forgets whom that node does not hold. */
  readonly isOfOne: boolean
  readonly book: Book
  readonly views: Views
  readonly reserves: Reserves
  readonly search: Search
  readonly #words: Int32Array
  /** What reads the newest descriptor of a node, by place, where it changes. */
  readonly #readers = new Map<number, () => Descriptor>()
  /** What says whether a node knows everyone anyway, by place. */
  readonly #knowing = new Map<number, () => boolean>()
  /** What is about to be said. */
  readonly #draft: Int32Array
  /** What was given to who was heard last stands in the view from the first to before the second of these. */
  #givenStart = 0
  #givenEnd = 0

  /** For up to `nodesCountMax` nodes: descriptors of others are not taken, and one node more is refused with a `RangeError`. */
  constructor(options: Partial<SamplingOptions> & { readonly nodesCountMax: number }) {
    const { nodesCountMax: count, ...others } = options
    this.options = { ...SAMPLING_DEFAULTS, ...others }
    const { viewSize, shuffleSize, reserveCountMax } = this.options
    this.isOfOne = count === 1
    const heldCountMax = viewSize + reserveCountMax + 2 * SEED_COUNT_MAX + GREETED_COUNT + SPARE_COUNT
    this.book = new Book({ countMax: this.isOfOne ? heldCountMax : count })
    this.views = new Views(this.book, { size: viewSize, count })
    this.reserves = new Reserves(this.views, { ...this.options, count })
    const ownOf = (place: number): number => this.#ownOf(this.views.rowOf(place))
    this.search = new Search({ views: this.views, reserves: this.reserves, ownOf }, this.options)
    this.#words = this.views.words
    this.wordCountMax = MESSAGE.entries + shuffleSize
    this.#draft = new Int32Array(this.wordCountMax)
  }

  /** Makes room for a node, which knows nobody. Returns its place: a later life of a node takes over that of the one before. */
  open(own: Descriptor | (() => Descriptor), knowsAll?: () => boolean): number {
    const isRead = typeof own === 'function'
    const number = this.book.numberOf(isRead ? own() : own)
    const place = number >> 1
    const row = this.views.open(place)
    this.#words[row + ROW.own] = number
    this.#words[row + ROW.isOwnRead] = isRead ? 1 : 0
    this.#words[row + ROW.asked] = NOBODY
    if (isRead) this.#readers.set(place, own)
    else this.#readers.delete(place)
    if (knowsAll) this.#knowing.set(place, knowsAll)
    else this.#knowing.delete(place)
    this.reserves.open(place)
    this.search.open(place)
    return place
  }

  startAt(place: number, env: PlaceEnv): void {
    env.wakeAfter(env.rng.below(Math.max(1, this.options.firstCycleMs)), CYCLE)
    this.search.start(place, env)
  }

  wakeAt(place: number, timer: SamplingTimer, env: PlaceEnv): void {
    if (typeof timer === 'number') this.#giveUp(place, timer, env)
    else if (timer === CYCLE) this.#runCycle(place, env)
    else this.search.goOn(place, env)
  }

  receiveAt(place: number, message: Int32Array, at: number, env: PlaceEnv): void {
    const from = message[at + MESSAGE.from]!
    const round = message[at + MESSAGE.round]!
    const isTaken =
      message[at + MESSAGE.type] === SHUFFLE
        ? this.answer(place, round, from, message[at + MESSAGE.count]!, env)
        : this.hearReply(place, round, from, env)
    if (isTaken) this.take(place, message, at, env)
  }

  /**
   * Answers a shuffle that offers so many entries, and says whether they are to be taken: only of so many in a cycle, since to ask often is no way to
   * fill another's view. What the others get is a copy and no swap, so it is one for the link that they have used up, and more only where they had little
   * to offer. Else whom many know would make those of its view known to as many again.
   */
  answer(place: number, round: number, from: number, offeredCount: number, env: PlaceEnv): boolean {
    const { views } = this
    const { shuffleSize } = this.options
    const words = this.#words
    const row = views.rowOf(place)
    const isWanting = views.isWanting(row)
    const isTaken = isWanting || ++words[row + ROW.takenCount]! <= TAKEN_COUNT_MAX
    const keptBackCount = isWanting ? 1 : isTaken ? 0 : Math.min(Math.max(offeredCount, 1), shuffleSize) - 1
    const end = views.draw(row, shuffleSize - keptBackCount, env.rng, this.#draft, MESSAGE.entries)
    this.#givenStart = words[row + ROW.lent]!
    this.#givenEnd = this.#givenStart + end - MESSAGE.entries
    this.#say(row, REPLY, round, from, isWanting ? this.#addOwn(row, end) : end, env)
    return isTaken
  }

  /** Says whether it was asked for, and what came with it is to be taken. */
  hearReply(place: number, round: number, from: number, env: PlaceEnv): boolean {
    this.#givenStart = 0
    this.#givenEnd = 0
    return this.#conclude(place, round, from, env) || this.search.isAnswered(place, round, from)
  }

  /** Takes in what somebody gave who was heard just now: into empty slots, then in place of what was given for it. */
  take(place: number, message: Int32Array, at: number, env: PlaceEnv): void {
    const words = this.#words
    const row = this.views.rowOf(place)
    const taken = this.views.merge(row, message, at, this.#givenStart, this.#givenEnd)
    if (words[row + ROW.reserveCount]! < RESERVE_QUICK_COUNT) this.reserves.learnAll(place, message, at, env)
    if (taken !== 0 && env.isHeard) {
      const descriptors = this.#describe(message, at).filter((_, index) => (taken >> index) & 1)
      env.emit({ type: 'heard', descriptors, from: this.book.peerAt(message[at + MESSAGE.from]!) })
    }
    if (words[row + ROW.reserveCount]! <= RESERVE_FEW_COUNT) this.reserves.store(place, env)
  }

  get words(): Int32Array {
    return this.#words
  }

  hostWordsAt(place: number): number {
    return this.views.rowOf(place) + ROW.host
  }

  foresee(places: Int32Array, count: number): number {
    return this.views.touch(places, count)
  }

  peerAt(place: number): PeerId {
    return this.book.peerAt(2 * place)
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

  /** Sees to it that the book has room for so many more peers, as far as it may forget others. */
  makeRoom(count: number): void {
    if (this.book.room >= count || !this.isOfOne) return
    const row = this.views.rowOf(0)
    const [own, asked] = [this.#words[row + ROW.own]!, this.#words[row + ROW.asked]!]
    this.book.keepOnly([own, asked, ...this.views.numbers(row), ...this.reserves.numbers(0), ...this.search.numbers(0)])
  }

  #runCycle(place: number, env: PlaceEnv): void {
    const { cycleMs, firstCycleMs, firstCycleCount, reserveCycleCount, retryCount } = this.options
    const words = this.#words
    const row = this.views.rowOf(place)
    const cycle = ++words[row + ROW.cycle]!
    words[row + ROW.takenCount] = 0
    env.wakeAfter(cycle < firstCycleCount ? firstCycleMs : cycleMs, CYCLE)
    if (words[row + ROW.isReserveChanged] !== 0) this.reserves.store(place, env)
    if (words[row + ROW.count] === 0) return this.search.start(place, env)
    if (!this.#isResting(place, cycle)) this.#shuffleWithOldest(place, retryCount, env)
    // By chance, since nodes that started together would all ask at once, and nobody in between.
    if (this.#isStranded(row) || env.rng.below(reserveCycleCount) === 0) this.search.greetForgotten(place, env)
  }

  /** Who knew a large grid and is left with a few may be on an island: when nine of ten die, some know only each other. */
  #isStranded(row: number): boolean {
    return (
      this.#words[row + ROW.count]! <= ISLAND_COUNT_MAX && this.#words[row + ROW.reserveCount]! >= RESERVE_QUICK_COUNT
    )
  }

  /** Who knows everyone learns nothing from shuffles, and they are most of what a small grid would say. */
  #isResting(place: number, cycle: number): boolean {
    return cycle % REST_CYCLES !== 0 && this.#knowing.get(place)?.() === true
  }

  #shuffleWithOldest(place: number, retriesLeft: number, env: PlaceEnv): void {
    const { views } = this
    const words = this.#words
    const row = views.rowOf(place)
    views.settle(row)
    words[row + ROW.asked] = NOBODY
    if (words[row + ROW.count] === 0) return this.search.start(place, env)
    const asked = views.takeOldest(row)
    const end = views.lend(row, this.options.shuffleSize - 1, env.rng, this.#draft, MESSAGE.entries)
    const round = ++words[row + ROW.round]!
    words[row + ROW.asked] = asked
    words[row + ROW.askedRound] = round
    words[greetedAt(row, round)] = NOBODY
    words[row + ROW.retriesLeft] = retriesLeft
    this.#say(row, SHUFFLE, round, asked, this.#addOwn(row, end), env)
    env.wakeAfter(this.options.replyTimeoutMs, round)
  }

  /** The peer was silent, and is out of the view since it was asked. What was asked since has a timer of its own. */
  #giveUp(place: number, round: number, env: PlaceEnv): void {
    const words = this.#words
    const row = this.views.rowOf(place)
    const asked = words[row + ROW.asked]!
    if (asked === NOBODY || round !== words[row + ROW.askedRound]) return
    words[row + ROW.asked] = NOBODY
    this.views.settle(row)
    if (env.isHeard) env.emit({ type: 'silent', peer: this.book.peerAt(asked) })
    const retriesLeft = words[row + ROW.retriesLeft]!
    if (retriesLeft > 0) this.#shuffleWithOldest(place, retriesLeft - 1, env)
  }

  /** Whether this is the reply to the shuffle that waits for one, which then no longer waits. */
  #conclude(place: number, round: number, from: number, env: PlaceEnv): boolean {
    const words = this.#words
    const row = this.views.rowOf(place)
    const asked = words[row + ROW.asked]!
    if (asked === NOBODY || words[row + ROW.askedRound] !== round || !isSamePeer(asked, from)) return false
    words[row + ROW.asked] = NOBODY
    this.#givenEnd = this.views.settle(row)
    // As seldom as that: whom it holds changes slowly, and has to be searched for each.
    if (words[row + ROW.cycle]! % RESERVE_EVERY_CYCLES === 0) this.reserves.learn(place, asked, env)
    return true
  }

  #say(row: number, type: number, round: number, to: number, end: number, env: PlaceEnv): void {
    const draft = this.#draft
    draft[MESSAGE.type] = type
    draft[MESSAGE.round] = round
    draft[MESSAGE.from] = this.#words[row + ROW.own]!
    draft[MESSAGE.count] = end - MESSAGE.entries
    env.tell(to >> 1, draft, end)
  }

  /** Puts the own descriptor at the end of the draft. Returns where that ends now. */
  #addOwn(row: number, end: number): number {
    this.#draft[end] = entryOf(this.#ownOf(row), 0)
    return end + 1
  }

  /** The number of a node's newest descriptor. */
  #ownOf(row: number): number {
    const words = this.#words
    const number = words[row + ROW.own]!
    if (words[row + ROW.isOwnRead] === 0) return number
    const own = this.#readers.get(number >> 1)!()
    return own === this.book.at(number) ? number : (words[row + ROW.own] = this.book.numberOf(own))
  }

  #describe(message: Int32Array, at: number): Descriptor[] {
    const first = at + MESSAGE.entries
    const entries = message.subarray(first, first + message[at + MESSAGE.count]!)
    return Array.from(entries, (entry) => this.book.at(entry & NUMBER_MASK))
  }
}

/** What a book of one node has room for beside whom that node holds, and seeds to come: what a message brings, and those who speak. */
const SPARE_COUNT = 2 * ENTRY_COUNT_MAX
/** Who knows everyone shuffles once in so many cycles: halves of a grid that do not know of each other still meet. */
const REST_CYCLES = 6
/** So few in a view are not taken for the grid. */
const ISLAND_COUNT_MAX = 4
/** How often whoever answered is put into the reserve. */
const RESERVE_EVERY_CYCLES = 4
/**
 * Shuffles of others that a full view learns from in one cycle. One comes on average, as often as others follow links: five
 * in one cycle of 270 (Poisson).
 */
const TAKEN_COUNT_MAX = 4
