import type { BatchedProtocol } from '../../../overlay/env/index.ts'
import type { Channel } from '../channel.ts'
import { FORECAST_COUNT_MAX, type Forecast } from '../queue/prefetch.ts'
import type { Kernel } from '../kernel.ts'
import { Letters } from './message-pool.ts'
import { ProtocolEnv, unheard } from '../protocol-env.ts'
import * as layout from '../queue/rows.ts'
import { Seats } from './place-map.ts'
import { typeWord } from '../trace.ts'

const { KIND } = layout

/**
 * Drives a batched protocol: one state machine that runs many nodes over typed arrays. Each node has a place in the
 * batch, and messages between such nodes are compact rows of integers. Nodes without an event listener share one env,
 * which is switched to the current node for each event.
 */
export class CrowdDesk {
  readonly crowd: BatchedProtocol<unknown, unknown, unknown>
  readonly #kernel: Kernel
  readonly #channel: Channel
  readonly #env: ProtocolEnv
  readonly #seats = new Seats()
  readonly #letters: Letters
  readonly #placesNear = new Int32Array(FORECAST_COUNT_MAX)
  /** The trace hash contribution of each message type. */
  readonly #typeWords: readonly number[]
  readonly #words: Int32Array
  /** The current node's place in the batch. `#hostAt` is the offset of its random state in the batch's words. */
  #place = 0
  #hostAt = 0

  /** `first` is the env of any node in the batch. */
  constructor(kernel: Kernel, channel: Channel, crowd: BatchedProtocol<unknown, unknown, unknown>, first: ProtocolEnv) {
    this.#kernel = kernel
    this.#channel = channel
    this.crowd = crowd
    this.#words = crowd.words
    this.#env = new ProtocolEnv(kernel, first.node, first.wire, unheard)
    this.#letters = new Letters(crowd.wordCountMax)
    this.#typeWords = crowd.types.map(typeWord)
  }

  /** Adds a node whose protocol was started with `env`. */
  add(place: number, env: ProtocolEnv): void {
    const { index } = env.node
    this.#seats.take(index, place, env.isHeard)
    if (env.isHeard) return
    this.#channel.desks[index] = undefined
    env.save(this.#words, this.crowd.hostWordsAt(place))
  }

  remove(index: number): void {
    this.#seats.leave(index)
  }

  has(index: number): boolean {
    return this.#seats.placeOf(index) >= 0
  }

  /** Returns a node's env, which is valid until `leave`. */
  enter(index: number): ProtocolEnv {
    const env = this.#env
    this.#place = this.#seats.placeOf(index)
    if (this.#seats.isHeard(index)) return this.#channel.desks[index]!
    env.turnTo(index)
    this.#hostAt = this.crowd.hostWordsAt(this.#place)
    env.load(this.#words, this.#hostAt)
    return env
  }

  leave(env: ProtocolEnv): void {
    if (env === this.#env) env.save(this.#words, this.#hostAt)
  }

  wake(index: number, timer: unknown): void {
    const env = this.enter(index)
    this.crowd.wakeAt(this.#place, timer, env)
    this.leave(env)
  }

  receive(index: number, letter: number): void {
    const env = this.enter(index)
    this.crowd.receiveAt(this.#place, this.#letters.words, this.#letters.atOf(letter), env)
    this.leave(env)
    this.#letters.release(letter)
  }

  /** Sends a compact message to a place in the batch, even if this runner does not drive the node there. */
  send(from: number, place: number, words: Int32Array, count: number): void {
    const kernel = this.#kernel
    const { meter, number } = this.#channel
    if (meter.isLookDue()) meter.look(this.crowd.messageOf(words, 0))
    const to = this.#nodeAt(place)
    for (let copies = kernel.setOut(from, to); copies > 0; copies--)
      kernel.carry(KIND.letter, from, to, number, this.#letters.write(words, count))
  }

  /** Expands a compact message into an object for a node outside the batch, and frees it. */
  open(letter: number): unknown {
    const message = this.crowd.messageOf(this.#letters.words, this.#letters.atOf(letter))
    this.#letters.release(letter)
    return message
  }

  /** Frees a compact message whose recipient is down. */
  discard(letter: number): void {
    this.#letters.release(letter)
  }

  typeWordOf(letter: number): number {
    return this.#typeWords[this.#letters.words[this.#letters.atOf(letter)]!]!
  }

  /**
   * Prefetches the memory that upcoming events need. Events of other protocols are not filtered out: they are so much
   * slower that the wasted reads do not matter.
   */
  foresee({ targets, payloads, count }: Forecast): number {
    const { marks } = this.#kernel
    const places = this.#placesNear
    let sum = 0
    for (let index = 0; index < count; index++) {
      places[index] = Math.max(this.#seats.placeOf(targets[index]!), 0)
      sum ^= marks.at(targets[index]!) ^ this.#letters.touch(payloads[index]!)
    }
    return sum ^ this.crowd.prefetch(places, count)
  }

  /** Returns the index of the node at a place, or -1. A node outside the batch is looked up by id once. */
  #nodeAt(place: number): number {
    const known = this.#seats.nodeAt(place)
    if (known >= 0) return known
    const index = this.#kernel.indexOf(this.crowd.peerAt(place))
    if (index >= 0) this.#seats.note(place, index)
    return index
  }
}
