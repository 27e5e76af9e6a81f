import { sample, type PeerId } from '../env/index.ts'
import type { Contact } from './contact.ts'
import { SEARCH, type SamplingBatchEnv } from './events.ts'
import type { SamplingOptions } from './options.ts'
import type { PassiveViews } from './passive-views.ts'
import type { Views } from './views.ts'
import * as layout from './words.ts'

const { entryOf, HELLO_COUNT, isSamePeer, MESSAGE, NO_PEER, ROW, SHUFFLE } = layout

/**
 * Connects a node with an empty view to the grid, by sending hellos to seeds and past peers with backoff until one
 * replies. A connected node also sends one occasionally. A hello is a shuffle that contains only the sender's
 * descriptor.
 */
export class Bootstrap {
  readonly #views: Views
  readonly #passiveViews: PassiveViews
  readonly #options: SamplingOptions
  readonly #ownOf: (batchIndex: number) => number
  /** The seeds of each node that has any, by node index. */
  readonly #seeds = new Map<number, readonly number[]>()
  readonly #hello = new Int32Array(MESSAGE.entries + 1)

  /** `ownOf` gives the number of a node's newest descriptor. */
  constructor(
    dependencies: {
      readonly views: Views
      readonly passiveViews: PassiveViews
      readonly ownOf: (batchIndex: number) => number
    },
    options: SamplingOptions,
  ) {
    this.#views = dependencies.views
    this.#passiveViews = dependencies.passiveViews
    this.#ownOf = dependencies.ownOf
    this.#options = options
  }

  /** Clears a node's seeds and pending hello messages. */
  open(batchIndex: number): void {
    this.#seeds.delete(batchIndex)
    const pendingHellos = this.#views.rowOf(batchIndex) + ROW.pendingHellos
    this.#views.words.fill(NO_PEER, pendingHellos, pendingHellos + HELLO_COUNT)
  }

  /** Adds seeds, dropping the oldest beyond `SEED_COUNT_MAX`. */
  seed(batchIndex: number, contacts: readonly Contact[]): void {
    const numbers = contacts.slice(-SEED_COUNT_MAX).map((contact) => this.#views.peerTable.meet(contact))
    if (numbers.length > 0)
      this.#seeds.set(batchIndex, [...this.#seedsOf(batchIndex), ...numbers].filter(isPeer).slice(-SEED_COUNT_MAX))
  }

  /** Returns a node's seeds and the peers whose replies it awaits. */
  numbers(batchIndex: number): readonly number[] {
    const pendingHellos = this.#views.rowOf(batchIndex) + ROW.pendingHellos
    return [...this.#seedsOf(batchIndex), ...this.#views.words.subarray(pendingHellos, pendingHellos + HELLO_COUNT)]
  }

  /** Starts bootstrapping unless it is in progress. `resetBackoff` returns to the shortest delay. */
  start(batchIndex: number, env: SamplingBatchEnv, { resetBackoff = false } = {}): void {
    const { words } = this.#views
    const row = this.#views.rowOf(batchIndex)
    const isUnderWay = words[row + ROW.searchMs] !== 0
    if (!isUnderWay || resetBackoff) words[row + ROW.searchMs] = this.#options.searchMsMin
    if (!isUnderWay) this.retry(batchIndex, env)
  }

  retry(batchIndex: number, env: SamplingBatchEnv): void {
    const { searchMsMax, searchContactCount } = this.#options
    const { words } = this.#views
    const row = this.#views.rowOf(batchIndex)
    if (words[row + ROW.count]! > 0) {
      words[row + ROW.searchMs] = 0
      return
    }
    const seeds = sample(this.#seedsOf(batchIndex), searchContactCount, env.rng)
    const past = this.#passiveViews.next(batchIndex, 2 * searchContactCount - seeds.length)
    for (const number of [...seeds, ...past]) this.#sendHello(batchIndex, number, env)
    const delayMs = words[row + ROW.searchMs]!
    env.wakeAfter(delayMs / 2 + env.rng.below(delayMs), SEARCH)
    words[row + ROW.searchMs] = Math.min(delayMs * 1.5, searchMsMax)
  }

  /** Sends a hello message to a past peer or seed that is neither in the view nor a live member. */
  contactPastPeer(batchIndex: number, env: SamplingBatchEnv, members?: { isWatched(peer: PeerId): boolean }): void {
    const seeds = this.#seedsOf(batchIndex)
    let number = this.#passiveViews.draw(batchIndex, env.rng)
    if (number === NO_PEER) number = seeds[env.rng.below(Math.max(1, seeds.length))] ?? NO_PEER
    if (number === NO_PEER || this.#views.has(this.#views.rowOf(batchIndex), number)) return
    if (!members?.isWatched(this.#views.peerTable.peerAt(number))) this.#sendHello(batchIndex, number, env)
  }

  greet(batchIndex: number, contact: Contact, env: SamplingBatchEnv): void {
    const number = this.#views.peerTable.meet(contact)
    if (isPeer(number)) this.#sendHello(batchIndex, number, env)
  }

  /** Returns whether a reply matches a pending hello message, and clears that entry if so. */
  isAnswered(batchIndex: number, round: number, from: number): boolean {
    const { words } = this.#views
    const row = this.#views.rowOf(batchIndex)
    const slot = helloSlotOf(row, round)
    if (words[row + ROW.round]! - round >= HELLO_COUNT || !isSamePeer(words[slot]!, from)) return false
    words[slot] = NO_PEER
    return true
  }

  #sendHello(batchIndex: number, number: number, env: SamplingBatchEnv): void {
    const own = this.#ownOf(batchIndex)
    if (isSamePeer(number, own)) return
    const { words } = this.#views
    const row = this.#views.rowOf(batchIndex)
    const round = ++words[row + ROW.round]!
    words[helloSlotOf(row, round)] = number
    const hello = this.#hello
    hello[MESSAGE.type] = SHUFFLE
    hello[MESSAGE.round] = round
    hello[MESSAGE.from] = own
    hello[MESSAGE.count] = 1
    hello[MESSAGE.entries] = entryOf(own, 0)
    env.sendPacked(number >> 1, hello, hello.length)
  }

  #seedsOf(batchIndex: number): readonly number[] {
    return this.#seeds.get(batchIndex) ?? NONE
  }
}

/** Returns the slot for the peer that was sent a hello message in a round. A shuffle that uses the round clears it. */
export function helloSlotOf(row: number, round: number): number {
  return row + ROW.pendingHellos + (round % HELLO_COUNT)
}

function isPeer(number: number): boolean {
  return number !== NO_PEER
}

const NONE: readonly number[] = []
export const SEED_COUNT_MAX = 64
