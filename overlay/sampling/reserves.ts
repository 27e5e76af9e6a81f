import { shape, type Plain, type Rng } from '../env/index.ts'
import { readContact, type Contact } from './contact.ts'
import type { PlaceEnv } from './events.ts'
import type { SamplingOptions } from './options.ts'
import type { Views } from './views.ts'
import * as layout from './words.ts'

const { isSamePeer, MESSAGE, NOBODY, NUMBER_MASK, ROW } = layout

/** The most that a stored reserve may hold, whatever was configured when it was written. */
const STORED_COUNT_MAX = 4_096
const readContacts = shape.list(readContact, STORED_COUNT_MAX)

/** What `snapshot` gave in an earlier life. A damaged one is refused with `MESSAGE_MALFORMED`. */
export function readReserve(stored: unknown): readonly Contact[] {
  return readContacts(stored, 'reserve')
}

/**
 * Past peers, kept on disk by the host: how a node that restarts finds the grid again when the node that it first joined is
 * gone for good (HyParView's passive view, which outlives the process). When it is full, who was heard of longest ago goes.
 * Those of a node are a row of numbers, as its view is. They are needed less often, and lie apart; what nearly every event
 * asks of them stands in the node's own row.
 */
export class Reserves {
  readonly #views: Views
  readonly #options: SamplingOptions
  readonly #rowWords: number
  /** For each node how many it has, since when there is something to store, when it was stored last, whose turn it is, and the numbers, the latest heard of last. */
  readonly #words: Int32Array

  constructor(views: Views, options: SamplingOptions & { readonly count: number }) {
    this.#views = views
    this.#options = options
    this.#rowWords = FIRST + options.reserveCountMax
    this.#words = new Int32Array(options.count * this.#rowWords)
  }

  /** Forgets all that a node had. */
  open(place: number): void {
    this.#words[place * this.#rowWords] = 0
    this.#words[place * this.#rowWords + STORED_AT_MS] = NEVER_MS
    this.#words[place * this.#rowWords + TURN] = 0
  }

  numbers(place: number): Int32Array {
    const row = place * this.#rowWords
    return this.#words.subarray(row + FIRST, row + FIRST + this.#words[row]!)
  }

  snapshot(place: number): Plain {
    return Array.from(this.numbers(place), (number) => {
      const { peer, addresses } = this.#views.book.contactAt(number)
      return { peer, addresses: [...addresses] }
    })
  }

  /** Keeps a peer, as heard of now. Says whether anything worth storing changed. */
  keep(place: number, number: number): boolean {
    const words = this.#words
    const row = place * this.#rowWords
    const at = this.#find(row, number)
    const known = at < 0 ? NOBODY : words[at]!
    if (at >= 0) this.#removeAt(row, at)
    else if (words[row]! >= this.#options.reserveCountMax) this.#removeAt(row, row + FIRST)
    words[row + FIRST + words[row]!++] = number
    this.#views.words[this.#views.rowOf(place) + ROW.reserveCount] = words[row]!
    return known !== number && (known === NOBODY || !this.#areReachedAlike(known, number))
  }

  /** The same, and notes since when there is something to store. */
  learn(place: number, number: number, env: PlaceEnv): boolean {
    if (!this.keep(place, number)) return false
    const changed = this.#views.rowOf(place) + ROW.isReserveChanged
    if (env.isHeard && this.#views.words[changed] === 0) {
      this.#views.words[changed] = 1
      this.#words[place * this.#rowWords + CHANGED_AT_MS] = Math.floor(env.nowMs)
    }
    return true
  }

  /** A reserve that holds little takes in whoever is heard of. */
  learnAll(place: number, message: Int32Array, at: number, env: PlaceEnv): void {
    const { words } = this.#views
    const row = this.#views.rowOf(place)
    const roomMax = Math.min(RESERVE_QUICK_COUNT, this.#options.reserveCountMax)
    const end = at + MESSAGE.entries + message[at + MESSAGE.count]!
    for (let given = at + MESSAGE.entries; given < end && words[row + ROW.reserveCount]! < roomMax; given++) {
      const number = message[given]! & NUMBER_MASK
      if (!isSamePeer(number, words[row + ROW.own]!)) this.learn(place, number, env)
    }
  }

  /** Forgets a peer that said goodbye. */
  drop(place: number, number: number): void {
    const row = place * this.#rowWords
    const at = this.#find(row, number)
    if (at >= 0) this.#removeAt(row, at)
    this.#views.words[this.#views.rowOf(place) + ROW.reserveCount] = this.#words[row]!
  }

  /** One of them by chance, or NOBODY. */
  draw(place: number, rng: Rng): number {
    const row = place * this.#rowWords
    const count = this.#words[row]!
    return count === 0 ? NOBODY : this.#words[row + FIRST + rng.below(count)]!
  }

  /** Up to `count` of them, each in its turn, from the latest heard of on: by chance the one that lives among many dead may not be drawn for long. */
  next(place: number, count: number): number[] {
    const numbers = this.numbers(place)
    const turn = place * this.#rowWords + TURN
    return Array.from({ length: Math.min(count, numbers.length) }, () => {
      this.#words[turn] = (this.#words[turn]! % numbers.length) + 1
      return numbers[numbers.length - this.#words[turn]]!
    })
  }

  /**
   * Asks for what changed to be stored, unless that was done a moment ago. A reserve of a few only is stored at once: a node that dies
   * young has nobody else to come back to.
   */
  store(place: number, env: PlaceEnv): void {
    const { words } = this.#views
    const row = this.#views.rowOf(place)
    if (words[row + ROW.isReserveChanged] === 0) return
    const { reserveStoreMs, reserveRestMs, reserveFewRestMs } = this.#options
    const isFew = words[row + ROW.reserveCount]! <= RESERVE_FEW_COUNT
    const nowMs = Math.floor(env.nowMs)
    const times = place * this.#rowWords
    if (!isFew && sinceMs(this.#words[times + CHANGED_AT_MS]!, nowMs) < reserveStoreMs) return
    if (sinceMs(this.#words[times + STORED_AT_MS]!, nowMs) < (isFew ? reserveFewRestMs : reserveRestMs)) return
    words[row + ROW.isReserveChanged] = 0
    this.#words[times + STORED_AT_MS] = nowMs
    env.emit({ type: 'reserve-changed' })
  }

  #areReachedAlike(one: number, other: number): boolean {
    const [before, now] = [this.#views.book.contactAt(one).addresses, this.#views.book.contactAt(other).addresses]
    return before === now || before.join() === now.join()
  }

  /** Where the peer of a number stands in a row, or -1. */
  #find(row: number, number: number): number {
    const words = this.#words
    for (let at = row + FIRST + words[row]! - 1; at >= row + FIRST; at--) if (isSamePeer(words[at]!, number)) return at
    return -1
  }

  #removeAt(row: number, at: number): void {
    const words = this.#words
    const last = row + FIRST + --words[row]!
    words.copyWithin(at, at + 1, last + 1)
  }
}

/** Where in a row of a reserve the times and the turn stand, and its numbers begin. */
const CHANGED_AT_MS = 1
const STORED_AT_MS = 2
const TURN = 3
const FIRST = 4

/** Of times that wrap around after 49 days. */
function sinceMs(thenMs: number, nowMs: number): number {
  return (nowMs - thenMs) >>> 0
}

/** Long before any clock began. */
const NEVER_MS = -(2 ** 30)

/** Up to so many peers the reserve is worth a write for each that is new. */
export const RESERVE_FEW_COUNT = 16
/**
 * Up to so many it takes in whoever enters the view; then those who answered. When nine of ten nodes are gone at once, one node in
 * eight knows only dead ones, and one in 800 of those has nobody alive among 64.
 */
export const RESERVE_QUICK_COUNT = 64
