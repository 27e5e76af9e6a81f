import { shape, type Plain, type Rng } from '../env/index.ts'
import { readContact, type Contact } from './contact.ts'
import type { SamplingBatchEnv } from './events.ts'
import type { SamplingOptions } from './options.ts'
import type { Views } from './views.ts'
import * as layout from './words.ts'

const { isSamePeer, MESSAGE, NO_PEER, NUMBER_MASK, ROW } = layout

/** The maximum size of a stored passive view, regardless of the configuration that wrote it. */
const STORED_COUNT_MAX = 4_096
const readContacts = shape.list(readContact, STORED_COUNT_MAX)

/** Validates a passive view stored by a previous run. Throws `MESSAGE_MALFORMED`. */
export function readPassiveView(stored: unknown): readonly Contact[] {
  return readContacts(stored, 'reserve')
}

/**
 * Each node's past peers: HyParView's passive view, persisted by the host. It lets a restarted node rejoin after its
 * seed has gone. When it is full, the least recently seen peer is evicted.
 *
 * The rows are rarely used, so they are stored apart from the active views. Only the size and the dirty flag are in the
 * node's main row.
 */
export class PassiveViews {
  readonly #views: Views
  readonly #options: SamplingOptions
  readonly #rowWords: number
  /** Per node: size, time of the first unsaved change, time of the last write, cursor, and peers (newest last). */
  readonly #words: Int32Array

  constructor(views: Views, options: SamplingOptions & { readonly count: number }) {
    this.#views = views
    this.#options = options
    this.#rowWords = FIRST + options.passiveCountMax
    this.#words = new Int32Array(options.count * this.#rowWords)
  }

  /** Clears a node's passive view. */
  open(batchIndex: number): void {
    this.#words[batchIndex * this.#rowWords] = 0
    this.#words[batchIndex * this.#rowWords + STORED_AT_MS] = NEVER_MS
    this.#words[batchIndex * this.#rowWords + TURN] = 0
  }

  count(batchIndex: number): number {
    return this.#words[batchIndex * this.#rowWords]!
  }

  numbers(batchIndex: number): Int32Array {
    const row = batchIndex * this.#rowWords
    return this.#words.subarray(row + FIRST, row + FIRST + this.#words[row]!)
  }

  snapshot(batchIndex: number): Plain {
    return Array.from(this.numbers(batchIndex), (number) => {
      const { peer, addresses } = this.#views.peerTable.contactAt(number)
      return { peer, addresses: [...addresses] }
    })
  }

  /** Adds or refreshes a peer. Returns whether the persistent contents changed. */
  keep(batchIndex: number, number: number): boolean {
    const words = this.#words
    const row = batchIndex * this.#rowWords
    const at = this.#find(row, number)
    const known = at < 0 ? NO_PEER : words[at]!
    if (at >= 0) this.#removeAt(row, at)
    else if (words[row]! >= this.#options.passiveCountMax) this.#removeAt(row, row + FIRST)
    words[row + FIRST + words[row]!++] = number
    this.#views.words[this.#views.rowOf(batchIndex) + ROW.passiveCount] = words[row]!
    return known !== number && (known === NO_PEER || !this.#haveSameAddresses(known, number))
  }

  /** Adds or refreshes a peer, and marks the view as dirty if its persistent contents changed. */
  learn(batchIndex: number, number: number, env: SamplingBatchEnv): boolean {
    if (!this.keep(batchIndex, number)) return false
    const changed = this.#views.rowOf(batchIndex) + ROW.isPassiveDirty
    if (env.hasListener && this.#views.words[changed] === 0) {
      this.#views.words[changed] = 1
      this.#words[batchIndex * this.#rowWords + CHANGED_AT_MS] = Math.floor(env.nowMs)
    }
    return true
  }

  /** Adds a message's entries until the passive view reaches `PASSIVE_QUICK_COUNT`. */
  learnAll(batchIndex: number, message: Int32Array, at: number, env: SamplingBatchEnv): void {
    const { words } = this.#views
    const row = this.#views.rowOf(batchIndex)
    const countMax = Math.min(PASSIVE_QUICK_COUNT, this.#options.passiveCountMax)
    const end = at + MESSAGE.entries + message[at + MESSAGE.count]!
    for (let given = at + MESSAGE.entries; given < end && words[row + ROW.passiveCount]! < countMax; given++) {
      const number = message[given]! & NUMBER_MASK
      if (!isSamePeer(number, words[row + ROW.own]!)) this.learn(batchIndex, number, env)
    }
  }

  /** Removes a peer that has left the grid. */
  drop(batchIndex: number, number: number): void {
    const row = batchIndex * this.#rowWords
    const at = this.#find(row, number)
    if (at >= 0) this.#removeAt(row, at)
    this.#views.words[this.#views.rowOf(batchIndex) + ROW.passiveCount] = this.#words[row]!
  }

  /** Returns a random past peer, or `NO_PEER`. */
  draw(batchIndex: number, rng: Rng): number {
    const row = batchIndex * this.#rowWords
    const count = this.#words[row]!
    return count === 0 ? NO_PEER : this.#words[row + FIRST + rng.below(count)]!
  }

  /**
   * Returns up to `count` peers in rotation, newest first. Random draws could miss the only live one for a long time.
   */
  next(batchIndex: number, count: number): number[] {
    const numbers = this.numbers(batchIndex)
    const turn = batchIndex * this.#rowWords + TURN
    return Array.from({ length: Math.min(count, numbers.length) }, () => {
      this.#words[turn] = (this.#words[turn]! % numbers.length) + 1
      return numbers[numbers.length - this.#words[turn]]!
    })
  }

  /**
   * Asks the host to persist changes, subject to a rate limit. A small view is written without delay, so that a node
   * that crashes soon after joining can rejoin.
   */
  store(batchIndex: number, env: SamplingBatchEnv): void {
    const { words } = this.#views
    const row = this.#views.rowOf(batchIndex)
    if (words[row + ROW.isPassiveDirty] === 0) return
    const { passiveStoreMs, passiveRestMs, passiveFewRestMs } = this.#options
    const isFew = words[row + ROW.passiveCount]! <= PASSIVE_FEW_COUNT
    const nowMs = Math.floor(env.nowMs)
    const times = batchIndex * this.#rowWords
    if (!isFew && sinceMs(this.#words[times + CHANGED_AT_MS]!, nowMs) < passiveStoreMs) return
    if (sinceMs(this.#words[times + STORED_AT_MS]!, nowMs) < (isFew ? passiveFewRestMs : passiveRestMs)) return
    words[row + ROW.isPassiveDirty] = 0
    this.#words[times + STORED_AT_MS] = nowMs
    env.emit({ type: 'reserve-changed' })
  }

  #haveSameAddresses(one: number, other: number): boolean {
    const [before, now] = [
      this.#views.peerTable.contactAt(one).addresses,
      this.#views.peerTable.contactAt(other).addresses,
    ]
    return before === now || before.join() === now.join()
  }

  /** Returns a peer's position in a row, or -1. */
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

/** The offsets of the fields in a row. */
const CHANGED_AT_MS = 1
const STORED_AT_MS = 2
const TURN = 3
const FIRST = 4

/** Subtracts two 32-bit times, which wrap after 49 days. */
function sinceMs(thenMs: number, nowMs: number): number {
  return (nowMs - thenMs) >>> 0
}

/** A time earlier than any clock reading. */
const NEVER_MS = -(2 ** 30)

/** The passive view size up to which every new peer is persisted immediately. */
export const PASSIVE_FEW_COUNT = 16
/**
 * Up to this size the passive view accepts any peer, and after that only shuffle partners. If 90% of nodes fail, 1
 * survivor in 8 has an entirely dead view, and 1 in 800 of those has no live peer among 64.
 */
export const PASSIVE_QUICK_COUNT = 64
