import assert from 'node:assert'
import type { Crypto, BatchEnv, Env, PeerId, Rng, Wire } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { RngStream } from './rng.ts'
import type { Channel } from './channel.ts'
import type { Kernel } from './kernel.ts'
import type { NodeState } from './node.ts'
import type { Parcel, Passage } from './codec-mode.ts'
import * as layout from './queue/rows.ts'
import { stow } from './memory/hash-packing.ts'

const { KIND } = layout

/**
 * The env of one protocol in one incarnation of a node. It is also its own random stream, which saves a cache miss per
 * message. Nodes of a batched protocol can share one env (see `switchTo`).
 */
export class ProtocolEnv extends RngStream implements Env<unknown, unknown, unknown>, BatchEnv<unknown, unknown> {
  // The fields that every message needs come first, so that they share a cache line.
  readonly #kernel: Kernel
  #index: number
  #life: number
  readonly #channel: Channel
  readonly onEvent: (event: unknown) => void
  /** The node's start time, or `READ_FROM_NODE` in a shared env. */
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

  /** Points a shared env at another node, which must be up. */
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

  /** Sends a message on a best-effort basis. An oversized message is counted and dropped. */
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

/** Leaves room for about a million distinct incarnations in a random stream's number. */
const CHANNEL_SHIFT = 20

/** A sentinel meaning that the start time is not cached. */
const SELDOM_ASKED = -1

/** An event listener for hosts that need no events. The engine recognises it and skips delivery. */
export function unheard(): void {}

const TOO_LARGE = Symbol('too large')
