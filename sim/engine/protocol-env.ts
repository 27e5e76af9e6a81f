import assert from 'node:assert'
import type { Crypto, BatchEnv, Env, PeerId, Rng, Wire } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { RngStream } from './rng.ts'
import type { Channel } from './channel.ts'
import type { Kernel } from './kernel.ts'
import type { NodeState } from './node.ts'
import type { Parcel, Passage } from './passage.ts'
import * as layout from './rows.ts'
import { stow } from './stowage.ts'

const { KIND } = layout

/**
 * The world of one protocol on one node, for one of its lives. It is its own source of chance, which with many nodes is one
 * thing less to be fetched from memory for each message. Of a crowd's nodes many share one, turned to the node at hand.
 */
export class ProtocolEnv extends RngStream implements Env<unknown, unknown, unknown>, BatchEnv<unknown, unknown> {
  // What every message needs stands first, as in one line of memory.
  readonly #kernel: Kernel
  #index: number
  #life: number
  readonly #channel: Channel
  readonly onEvent: (event: unknown) => void
  /** Where it is turned from node to node, SELDOM_ASKED. */
  #startedMs: number
  readonly wire: Wire<unknown>

  constructor(kernel: Kernel, node: NodeState, wire: Wire<unknown>, onEvent: (event: unknown) => void) {
    const channel = kernel.channelOf(wire.id)
    super(kernel.seed, 'protocol', node.index, (channel.number << CHANNEL_SHIFT) ^ node.life)
    this.#kernel = kernel
    this.#index = node.index
    this.#life = node.life
    this.#channel = channel
    this.#startedMs = node.startedMs
    this.wire = wire
    this.onEvent = onEvent
  }

  /** From now on this is the world of another node, which is up. */
  turnTo(index: number): void {
    this.#index = index
    this.#life = this.#kernel.marks.at(index)
    this.#startedMs = SELDOM_ASKED
  }

  get node(): NodeState {
    return this.#kernel.nodes[this.#index]!
  }
  get self(): PeerId {
    return this.#kernel.roster.ids[this.#index]!
  }
  get isHeard(): boolean {
    return this.onEvent !== unheard
  }
  get isAlive(): boolean {
    return Math.abs(this.#kernel.marks.at(this.#index)) === this.#life
  }

  get rng(): Rng {
    return this
  }
  get nowMs(): number {
    return this.#startedMs === SELDOM_ASKED ? this.node.nowMs : this.#kernel.clock.nowMs - this.#startedMs
  }
  get wallMs(): number {
    return this.node.wallMs
  }
  get crypto(): Crypto {
    return this.node.crypto
  }

  /** A message beyond its bound is dropped and counted, as any other loss: sending promises nothing. */
  send(to: PeerId, message: unknown): void {
    const kernel = this.#kernel
    const target = kernel.indexOf(to)
    assert(target !== this.#index, 'a node sends to itself')
    if (!this.isAlive) return
    const { passage } = kernel
    const payload = passage === undefined ? message : this.#pack(passage, message)
    if (payload === TOO_LARGE) {
      kernel.counts.refused++
      return
    }
    kernel.measure(this.#channel, payload)
    if (target >= 0) kernel.transmit(KIND.message, this.#index, target, this.#channel.number, stow(payload))
    else {
      kernel.counts.sent++
      kernel.counts.lost++
    }
  }

  sendPacked(place: number, words: Int32Array, count: number): void {
    this.#channel.crowd!.send(this.#index, place, words, count)
  }

  wakeAfter(delayMs: number, timer: unknown): void {
    if (this.isAlive) this.#kernel.schedule(KIND.timer, this.#index, delayMs, this.#channel.number, timer)
  }

  emit(event: unknown): void {
    if (this.isHeard && this.isAlive) this.#kernel.emit(this, event)
  }

  #pack(passage: Passage, message: unknown): Parcel | typeof TOO_LARGE {
    try {
      return passage.pack(message, this.wire.messageBytesMax)
    } catch (thrown) {
      if (thrown instanceof RoostError && thrown.code === 'MESSAGE_TOO_LARGE') return TOO_LARGE
      throw thrown
    }
  }
}

/** A node's lives are told apart up to a million of them. */
const CHANNEL_SHIFT = 20

/** Stands for a time that is to be had from the node. */
const SELDOM_ASKED = -1

/** For hosts that listen to no events of a protocol: with it the engine does not even hand them on. */
export function unheard(): void {}

const TOO_LARGE = Symbol('too large')
