import type { Env, PeerId, Protocol } from './env.ts'

/**
 * One state machine that runs a protocol for many nodes in one process, for large simulations. Each node has a
 * zero-based index, its `batchIndex`. Messages between them are a few 32-bit words, so delivery needs no allocation or
 * lookup by name. A daemon runs the same code with a single node. Only protocols simulated on 100,000 nodes or more
 * need this interface.
 */
export interface BatchedProtocol<Message, Timer, Event> {
  /** The message types. A message's first word identifies its type in this list. */
  readonly types: readonly string[]
  /** The maximum length of a message, in 32-bit words. */
  readonly wordCountMax: number
  /**
   * The state of all nodes. Four words per node, starting at `hostWordsAt`, are reserved for the host's RNG state so
   * that both share a cache line.
   */
  readonly words: Int32Array
  hostWordsAt(batchIndex: number): number
  /** Starts a node. A host may call this instead of the member's `start`. */
  startAt?(batchIndex: number, env: BatchEnv<Timer, Event>): void
  /** Delivers the message at `words[at]` to a node. The words are valid only during the call. */
  receiveAt(batchIndex: number, words: Int32Array, at: number, env: BatchEnv<Timer, Event>): void
  wakeAt(batchIndex: number, timer: Timer, env: BatchEnv<Timer, Event>): void
  /**
   * Loads the state of the first `count` nodes in `batchIndexes` into the CPU cache, so that the cache misses of
   * upcoming events overlap. Has no side effects; the return value is meaningless.
   */
  prefetch(batchIndexes: Int32Array, count: number): number
  peerAt(batchIndex: number): PeerId
  /** Converts a packed message to its wire form, for a node outside the batch. */
  messageOf(words: Int32Array, at: number): Message
}

/** A single node's protocol, which a host may drive through its batch instead. */
export interface BatchMember<Message, Timer, Event> extends Protocol<Message, Timer, Event> {
  readonly batch: BatchedProtocol<Message, Timer, Event> | undefined
  readonly batchIndex: number
}

/** The environment of the node being run. Valid only until the handler returns. */
export interface BatchEnv<Timer, Event> extends Pick<Env<never, Timer, Event>, 'nowMs' | 'rng' | 'wakeAfter' | 'emit'> {
  /** Whether the host listens for events. If not, the protocol can skip emitting them. */
  readonly hasListener: boolean
  /** Sends a copy of the first `count` words to another node in the batch. */
  sendPacked(batchIndex: number, words: Int32Array, count: number): void
}
