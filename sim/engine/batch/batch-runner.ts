import type { BatchedProtocol } from '../../../overlay/env/index.ts'
import type { Channel } from '../channel.ts'
import { PREFETCH_COUNT_MAX, type PrefetchList } from '../queue/prefetch.ts'
import type { Kernel } from '../kernel.ts'
import { MessagePool } from './message-pool.ts'
import { ProtocolEnv, ignoreEvents } from '../protocol-env.ts'
import * as layout from '../queue/rows.ts'
import { typeWord } from '../trace.ts'

const START = 64

const { KIND } = layout

/**
 * Drives a batched protocol: one state machine that runs many nodes over typed arrays. Each node has an index in the
 * batch, and messages between such nodes are compact rows of integers. Nodes without an event listener share one env,
 * which is switched to the current node for each event.
 */
export class BatchRunner {
  readonly batch: BatchedProtocol<unknown, unknown, unknown>
  readonly #kernel: Kernel
  readonly #channel: Channel
  readonly #env: ProtocolEnv
  readonly #indexMap = new BatchIndexMap()
  readonly #messages: MessagePool
  readonly #upcomingIndexes = new Int32Array(PREFETCH_COUNT_MAX)
  /** The trace hash contribution of each message type. */
  readonly #typeWords: readonly number[]
  readonly #words: Int32Array
  /** The current node's index in the batch. `#hostAt` is the offset of its random state in the batch's words. */
  #batchIndex = 0
  #hostAt = 0

  /** `first` is the env of any node in the batch. */
  constructor(kernel: Kernel, channel: Channel, batch: BatchedProtocol<unknown, unknown, unknown>, first: ProtocolEnv) {
    this.#kernel = kernel
    this.#channel = channel
    this.batch = batch
    this.#words = batch.words
    this.#env = new ProtocolEnv(kernel, first.node, first.wire, ignoreEvents)
    this.#messages = new MessagePool(batch.wordCountMax)
    this.#typeWords = batch.types.map(typeWord)
  }

  /** Adds a node whose protocol was started with `env`. */
  add(batchIndex: number, env: ProtocolEnv): void {
    const { index } = env.node
    this.#indexMap.take(index, batchIndex, env.hasListener)
    if (env.hasListener) return
    this.#channel.envs[index] = undefined
    env.save(this.#words, this.batch.hostWordsAt(batchIndex))
  }

  remove(index: number): void {
    this.#indexMap.leave(index)
  }

  has(index: number): boolean {
    return this.#indexMap.batchIndexOf(index) >= 0
  }

  /** Returns a node's env, which is valid until `leave`. */
  enter(index: number): ProtocolEnv {
    const env = this.#env
    this.#batchIndex = this.#indexMap.batchIndexOf(index)
    if (this.#indexMap.hasListener(index)) return this.#channel.envs[index]!
    env.switchTo(index)
    this.#hostAt = this.batch.hostWordsAt(this.#batchIndex)
    env.load(this.#words, this.#hostAt)
    return env
  }

  leave(env: ProtocolEnv): void {
    if (env === this.#env) env.save(this.#words, this.#hostAt)
  }

  wake(index: number, timer: unknown): void {
    const env = this.enter(index)
    this.batch.wakeAt(this.#batchIndex, timer, env)
    this.leave(env)
  }

  receive(index: number, compact: number): void {
    const env = this.enter(index)
    this.batch.receiveAt(this.#batchIndex, this.#messages.words, this.#messages.atOf(compact), env)
    this.leave(env)
    this.#messages.release(compact)
  }

  /** Sends a compact message to a batch index, even if this runner does not drive the node there. */
  send(from: number, batchIndex: number, words: Int32Array, count: number): void {
    const kernel = this.#kernel
    const { meter, number } = this.#channel
    const to = this.#nodeAt(batchIndex)
    // A queued message may never leave, and nothing would then free its compact form.
    if (kernel.network.uplinks !== undefined) {
      const message = this.batch.messageOf(words, 0)
      return kernel.send(
        KIND.message,
        from,
        to,
        number,
        message,
        kernel.measure(this.#channel, message, from, to),
        undefined,
      )
    }
    if (kernel.tap !== undefined) kernel.measure(this.#channel, this.batch.messageOf(words, 0), from, to)
    else if (meter.isSampleDue()) meter.measure(this.batch.messageOf(words, 0))
    for (let copies = kernel.countSend(from, to); copies > 0; copies--)
      kernel.carry(KIND.compact, from, to, number, this.#messages.write(words, count))
  }

  /** Expands a compact message into an object for a node outside the batch, and frees it. */
  open(compact: number): unknown {
    const message = this.batch.messageOf(this.#messages.words, this.#messages.atOf(compact))
    this.#messages.release(compact)
    return message
  }

  /** Frees a compact message whose recipient is down. */
  discard(compact: number): void {
    this.#messages.release(compact)
  }

  typeWordOf(compact: number): number {
    return this.#typeWords[this.#messages.words[this.#messages.atOf(compact)]!]!
  }

  /**
   * Prefetches the memory that upcoming events need. Events of other protocols are not filtered out: they are so much
   * slower that the wasted reads do not matter.
   */
  prefetch({ targets, payloads, count }: PrefetchList): number {
    const { incarnations } = this.#kernel
    const batchIndexes = this.#upcomingIndexes
    let sum = 0
    for (let index = 0; index < count; index++) {
      batchIndexes[index] = Math.max(this.#indexMap.batchIndexOf(targets[index]!), 0)
      sum ^= incarnations.at(targets[index]!) ^ this.#messages.touch(payloads[index]!)
    }
    return sum ^ this.batch.prefetch(batchIndexes, count)
  }

  /**
   * Returns the simulation's index of the node at a batch index, or -1. A node outside the batch is looked up by id
   * once.
   */
  #nodeAt(batchIndex: number): number {
    const known = this.#indexMap.nodeAt(batchIndex)
    if (known >= 0) return known
    const index = this.#kernel.indexOf(this.batch.peerAt(batchIndex))
    if (index >= 0) this.#indexMap.note(batchIndex, index)
    return index
  }
}

/**
 * Maps the simulation's node indexes to indexes in a batched protocol and back. Almost every event needs both, so the
 * tables are packed to stay in the CPU cache.
 */
export class BatchIndexMap {
  /** Per node: `2 * batchIndex + 2`, plus 1 if the node has an event listener. 0 if the node is not in the batch. */
  #batchIndexes = new Int32Array(START)
  /** Per batch index: the node index plus 1, or 0 if unknown. */
  #nodes = new Int32Array(START)
  /**
   * The number of leading batch indexes that equal their node's index and need no lookup. In most grids that is all of
   * them.
   */
  #inOrderCount = 0

  take(index: number, batchIndex: number, hasListener: boolean): void {
    if (index >= this.#batchIndexes.length) this.#batchIndexes = grown(this.#batchIndexes, index)
    this.#batchIndexes[index] = 2 * batchIndex + (hasListener ? 3 : 2)
    this.note(batchIndex, index)
  }

  leave(index: number): void {
    if (index < this.#batchIndexes.length) this.#batchIndexes[index] = 0
  }

  /** Returns a node's batch index, or -1. */
  batchIndexOf(index: number): number {
    return index < this.#batchIndexes.length ? (this.#batchIndexes[index]! >> 1) - 1 : -1
  }

  hasListener(index: number): boolean {
    return (this.#batchIndexes[index]! & 1) !== 0
  }

  /** Returns the node at a batch index, or -1 if unknown. */
  nodeAt(batchIndex: number): number {
    if (batchIndex < this.#inOrderCount) return batchIndex
    return batchIndex < this.#nodes.length ? this.#nodes[batchIndex]! - 1 : -1
  }

  note(batchIndex: number, index: number): void {
    if (batchIndex >= this.#nodes.length) this.#nodes = grown(this.#nodes, batchIndex)
    this.#nodes[batchIndex] = index + 1
    if (batchIndex !== index) this.#inOrderCount = Math.min(this.#inOrderCount, batchIndex)
    else if (batchIndex === this.#inOrderCount) this.#inOrderCount++
  }
}

function grown(words: Int32Array, index: number): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(2 * Math.max(index, words.length))
  larger.set(words)
  return larger
}
