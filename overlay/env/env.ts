/**
 * Protocol code never reads a clock, a random source or a socket directly; it uses an `Env`. The daemon implements
 * `Env` with libp2p and real time, and the simulator with virtual time and a seed. `test/suite/env.ts` specifies the
 * contract and tests both implementations.
 */

import type { TaskStatus } from './task-status.ts'

/** The id of a node or user: a libp2p peer id (the base58 identity multihash of an ed25519 public key). */
export type PeerId = string

/** A value that can be signed, hashed and sent: it survives CBOR (RFC 8949) and the simulator's cloning. */
export type Plain =
  | undefined
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Plain[]
  | { readonly [key: string]: Plain }

/** A random source. A seeded one is fully determined by its seed. */
export interface Rng {
  /** Returns an integer in [0, 2^32). */
  next(): number
  /** Returns a uniform integer in [0, bound). `bound` must be at least 1. */
  below(bound: number): number
  /** Returns a real number in [0, 1). */
  real(): number
}

/**
 * Synchronous hashes and signatures over a value's canonical encoding. `context` provides domain separation: a
 * signature made for one kind of message is never valid for another.
 */
export interface Crypto {
  /** Returns the 32-byte SHA-256 of `value`. The simulator may use a cheaper hash of the same length. */
  hash(value: Plain): Uint8Array
  /** Signs with this node's ed25519 key (RFC 8032). Returns 64 bytes. */
  sign(context: string, value: Plain): Uint8Array
  /** Returns whether `signer` signed this value in this context. Never throws, even on malformed input. */
  verify(signer: PeerId, context: string, value: Plain, signature: Uint8Array): boolean
}

/** The identity, clocks, random source and cryptography injected into every protocol. */
export interface Runtime {
  readonly self: PeerId
  /** Monotonic time. Only differences are meaningful. */
  readonly nowMs: number
  /** Unix time by this machine's clock. It can be wrong or jump, so safety must not depend on it. */
  readonly wallMs: number
  readonly rng: Rng
  readonly crypto: Crypto
  /** The node's periodic tasks, if its host reports on them; see `runTask`. */
  readonly tasks?: Set<TaskStatus> | undefined
}

/** The environment of a synchronous protocol state machine. */
export interface Env<Message, Timer, Event> extends Runtime {
  /** Sends a message, which may be lost, delayed, duplicated or reordered. Sending to `self` fails an assertion. */
  send(to: PeerId, message: Message): void
  /** Calls `wake(timer)` after at least `delayMs` of monotonic time, unless the protocol has stopped. */
  wakeAfter(delayMs: number, timer: Timer): void
  /** Reports an event to the host. Events are delivered in order, after the current handler returns. */
  emit(event: Event): void
}

/** A synchronous state machine. One handler at a time; none is re-entered. */
export interface Protocol<Message, Timer, Event> {
  start(env: Env<Message, Timer, Event>): void
  receive(from: PeerId, message: Message, env: Env<Message, Timer, Event>): void
  wake(timer: Timer, env: Env<Message, Timer, Event>): void
}

export interface CallOptions {
  /** How long to wait for the reply. The call then fails with `CALL_TIMEOUT` and an unknown outcome. */
  readonly timeoutMs: number
  /**
   * Whether the timeout starts only once a new connection is ready, provided that the peer responds to the dial. A
   * handshake takes six round trips, so a short timeout would otherwise fail for every new peer on a slow link.
   */
  readonly excludesHandshake?: boolean
  /** Aborts the call, which then fails with `CANCELLED` and an unknown outcome. */
  readonly signal?: AbortSignalLike
}

/** The part of the web's AbortSignal that pure code may use. */
export interface AbortSignalLike {
  readonly aborted: boolean
  addEventListener(type: 'abort', listener: () => void): void
  removeEventListener(type: 'abort', listener: () => void): void
}

/**
 * The environment of asynchronous code that makes RPCs. Such code is deterministic in the simulator as long as it
 * awaits only these functions.
 */
export interface CallEnv<Request, Reply> extends Runtime {
  /**
   * Makes an RPC. Throws `PEER_UNREACHABLE` (never sent), `CALL_TIMEOUT` or `CONNECTION_LOST` (may have taken effect),
   * or the peer's own error. A request can be delivered twice, so one that changes state needs an id that makes it
   * idempotent.
   */
  call(to: PeerId, request: Request, options: CallOptions): Promise<Reply>
  /**
   * Resolves after `delayMs` of monotonic time, or when `woken` does; rejects with `CANCELLED` when the protocol is
   * stopped.
   */
  sleep(delayMs: number, woken?: Promise<void>): Promise<void>
}

/** An RPC handler. A `RoostError` that it throws is rethrown at the caller. */
export interface Service<Request, Reply> {
  answer(from: PeerId, request: Request): Reply | Promise<Reply>
}

/**
 * Runs protocols. Implemented by the daemon's network, the plugin host and simulated nodes; `test/suite/env.ts`
 * specifies the contract.
 */
export interface ProtocolHost {
  readonly self: PeerId
  readonly runtime: Runtime
  /** Runs a state machine. Calls its `start` synchronously and propagates any exception. */
  mount<Message, Timer, Event>(
    wire: Wire<Message>,
    protocol: Protocol<Message, Timer, Event>,
    onEvent: (event: Event) => void,
  ): Env<Message, Timer, Event>
  /** Registers an RPC handler and returns the environment for calling the same protocol on peers. */
  serve<Request, Reply>(wire: CallWire<Request, Reply>, service: Service<Request, Reply>): CallEnv<Request, Reply>
}

/** The wire format of a message protocol. */
export interface Wire<Message> {
  /** Names the protocol and its version, for example `/roost/sampling/1`. */
  readonly id: string
  /** The maximum size of an encoded message. Larger ones are neither sent nor decoded. */
  readonly messageBytesMax: number
  /** Validates an incoming message. Throws `MESSAGE_MALFORMED` if it is invalid. */
  parse(value: unknown): Message
}

/** The wire format of an RPC protocol. */
export interface CallWire<Request, Reply> {
  readonly id: string
  readonly messageBytesMax: number
  parseRequest(value: unknown): Request
  parseReply(value: unknown): Reply
}
