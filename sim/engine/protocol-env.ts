import assert from 'node:assert'
import type { Crypto, BatchEnv, Env, PeerId, Rng, Wire } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { RngStream } from './rng.ts'
import type { Channel } from './channel.ts'
import type { Kernel } from './kernel.ts'
import type { NodeState } from './node.ts'
import type { Packet } from './codec-mode.ts'
import * as layout from './queue/rows.ts'
import { packHashes, PACKING_NODES_MIN } from './memory/hash-packing.ts'

const { KIND } = layout

/**
 * The env of one protocol in one incarnation of a node. It is also its own random stream, which saves a cache miss per
 * message. Nodes of a batched protocol can share one env (see `switchTo`).
 */
export class ProtocolEnv extends RngStream implements Env<unknown, unknown, unknown>, BatchEnv<unknown, unknown> {
  // The fields that every message needs come first, so that they share a cache line.
  readonly #kernel: Kernel
  #index: number
  #incarnation: number
  readonly #channel: Channel
  readonly onEvent: (event: unknown) => void
  /** The node's start time, or `READ_FROM_NODE` in a shared env. */
  #startedMs: number
  readonly wire: Wire<unknown>

  constructor(kernel: Kernel, node: NodeState, wire: Wire<unknown>, onEvent: (event: unknown) => void) {
    const channel = kernel.channelOf(wire.id)
    super(kernel.seed, 'protocol', node.index, (channel.number << CHANNEL_SHIFT) ^ node.incarnation)
    this.#kernel = kernel
    this.#index = node.index
    this.#incarnation = node.incarnation
    this.#channel = channel
    this.#startedMs = node.startedMs
    this.wire = wire
    this.onEvent = onEvent
  }

  /** Points a shared env at another node, which must be up. */
  switchTo(index: number): void {
    this.#index = index
    this.#incarnation = this.#kernel.incarnations.at(index)
    this.#startedMs = READ_FROM_NODE
  }

  get node(): NodeState {
    return this.#kernel.nodes[this.#index]!
  }
  get self(): PeerId {
    return this.#kernel.roster.ids[this.#index]!
  }
  get hasListener(): boolean {
    return this.onEvent !== ignoreEvents
  }
  get isAlive(): boolean {
    return Math.abs(this.#kernel.incarnations.at(this.#index)) === this.#incarnation
  }

  get rng(): Rng {
    return this
  }
  get nowMs(): number {
    return this.#startedMs === READ_FROM_NODE ? this.node.nowMs : this.#kernel.clock.nowMs - this.#startedMs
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
    const payload = kernel.codecMode === undefined ? message : this.#pack(message)
    if (payload === TOO_LARGE) {
      kernel.counts.refused++
      return
    }
    const bytes = kernel.measure(this.#channel, payload, this.#index, target)
    const carried = kernel.upCount < PACKING_NODES_MIN ? payload : packHashes(payload)
    const { number } = this.#channel
    const cause = kernel.follow(KIND.message, this.#index, target, number)
    kernel.send(KIND.message, this.#index, target, number, carried, bytes, cause)
  }

  sendPacked(batchIndex: number, words: Int32Array, count: number): void {
    this.#channel.batch!.send(this.#index, batchIndex, words, count)
  }

  wakeAfter(delayMs: number, timer: unknown): void {
    if (this.isAlive) this.#kernel.schedule(KIND.timer, this.#index, delayMs, this.#channel.number, timer)
  }

  emit(event: unknown): void {
    if (this.hasListener && this.isAlive) this.#kernel.emit(this, event)
  }

  #pack(message: unknown): Packet | typeof TOO_LARGE {
    try {
      return this.#kernel.pack(message, this.wire.messageBytesMax)
    } catch (thrown) {
      if (thrown instanceof RoostError && thrown.code === 'MESSAGE_TOO_LARGE') return TOO_LARGE
      throw thrown
    }
  }
}

/**
 * The bit offset of the channel in a random stream's number. The lower bits hold about a million distinct incarnations.
 */
const CHANNEL_SHIFT = 20

/** A sentinel meaning that the start time is not cached. */
const READ_FROM_NODE = -1

/** An event listener for hosts that need no events. The engine recognises it and skips delivery. */
export function ignoreEvents(): void {}

const TOO_LARGE = Symbol('too large')
