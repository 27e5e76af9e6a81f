import assert from 'node:assert'
import type { CallEnv, CallOptions, CallWire, Crypto, PeerId, Rng, Service } from '../../overlay/env/index.ts'
import { asRoostError, errorFromRecord, RoostError, type ErrorRecord } from '../../overlay/error/index.ts'
import type { Cause } from './cause.ts'
import { TICKS_PER_MS } from './clock.ts'
import type { Kernel } from './kernel.ts'
import type { NodeState } from './node.ts'
import type { Packet } from './codec-mode.ts'
import { KIND } from './queue/rows.ts'

/** The limit on concurrent requests per service. Further requests are rejected with `BUSY`. */
const ANSWERS_OPEN_MAX = 1_024

/** How long a call to a node that is down takes to fail. */
const UNREACHABLE_AFTER_MS = 200

/** The size limit of an error reply, independent of the wire's limit. */
const ERROR_BYTES_MAX = 65_536

/** The RPC env and the service for one wire protocol in one incarnation of a node. */
export class ServiceEnv implements CallEnv<unknown, unknown> {
  readonly node: NodeState
  readonly wire: CallWire<unknown, unknown>
  readonly service: Service<unknown, unknown>
  // Both sets are created lazily, because most nodes of a large grid make no calls and reply synchronously.
  /** Pending outgoing calls and sleeps. */
  open: Set<PendingPromise> | undefined
  /** Incoming calls whose handlers are still running. */
  answering: Set<Call> | undefined
  readonly #kernel: Kernel
  readonly #incarnation: number

  constructor(kernel: Kernel, node: NodeState, wire: CallWire<unknown, unknown>, service: Service<unknown, unknown>) {
    this.#kernel = kernel
    this.node = node
    this.wire = wire
    this.service = service
    this.#incarnation = node.incarnation
  }

  get isAlive(): boolean {
    return this.#incarnation === this.node.incarnation
  }

  get self(): PeerId {
    return this.node.id
  }
  get nowMs(): number {
    return this.node.nowMs
  }
  get wallMs(): number {
    return this.node.wallMs
  }
  get rng(): Rng {
    return this.node.rng
  }
  get crypto(): Crypto {
    return this.node.crypto
  }

  call(to: PeerId, request: unknown, options: CallOptions): Promise<unknown> {
    assert(to !== this.node.id, 'a node calls itself')
    if (!this.isAlive || options.signal?.aborted)
      return Promise.reject(new RoostError('CANCELLED', `the call to ${to} was cancelled before it was sent`))
    return new Promise((resolve, reject) => {
      new Call(this, resolve, reject, options.signal).set(this.#kernel, to, request, options)
    })
  }

  sleep(delayMs: number, woken?: Promise<void>): Promise<void> {
    if (!this.isAlive) return Promise.reject(new RoostError('CANCELLED', 'the node has stopped'))
    return new Promise((resolve, reject) => {
      const sleep = new PendingPromise(this, () => resolve(), reject)
      this.#kernel.schedule(KIND.sleep, this.node.index, delayMs, 0, sleep)
      void woken?.then(resolve)
    })
  }

  /** Rejects all pending calls and sleeps with `CANCELLED`. */
  cancel(): void {
    for (const waiting of [...(this.open ?? [])])
      waiting.fail(new RoostError('CANCELLED', 'the node has stopped', { certain: false }))
  }
}

/** A promise that a future event will settle. */
export class PendingPromise {
  readonly env: ServiceEnv
  readonly #open: Set<PendingPromise>
  readonly #resolve: (value: unknown) => void
  readonly #reject: (error: RoostError) => void

  constructor(env: ServiceEnv, resolve: (value: unknown) => void, reject: (error: RoostError) => void) {
    this.env = env
    this.#resolve = resolve
    this.#reject = reject
    this.#open = (env.open ??= new Set()).add(this)
  }

  get isOpen(): boolean {
    return this.#open.has(this)
  }

  /** Resolves the promise unless it is already settled. */
  succeed(value?: unknown): void {
    if (this.end()) this.#resolve(value)
  }

  fail(error: RoostError): void {
    if (this.end()) this.#reject(error)
  }

  protected end(): boolean {
    return this.#open.delete(this)
  }
}

/** One request and its one reply, from the caller's side. */
class Call extends PendingPromise {
  /** The cause of what the caller does if no reply comes. The call has then taken a step too. */
  failureCause: Cause | undefined
  readonly #signal: CallOptions['signal']
  readonly #abort = (): void =>
    this.fail(new RoostError('CANCELLED', 'the call was cancelled; it may have taken effect', { certain: false }))

  constructor(
    env: ServiceEnv,
    resolve: (value: unknown) => void,
    reject: (error: RoostError) => void,
    signal: CallOptions['signal'],
  ) {
    super(env, resolve, reject)
    this.#signal = signal
    signal?.addEventListener('abort', this.#abort)
  }

  set(kernel: Kernel, to: PeerId, request: unknown, { timeoutMs, excludesHandshake }: CallOptions): void {
    if (!kernel.checkDelay("a call's timeoutMs", timeoutMs)) return
    const { node, wire } = this.env
    const channel = kernel.channelOf(wire.id).number
    let packet = request
    if (kernel.codecMode !== undefined)
      try {
        packet = kernel.pack(request, wire.messageBytesMax)
      } catch (thrown) {
        this.fail(asRoostError(thrown))
        return
      }
    const target = kernel.find(to)
    const cause = kernel.follow(KIND.request, node.index, target?.index ?? -1, channel)
    this.failureCause = cause && { ...cause, askers: cause.askers?.earlier }
    if (target === undefined || !target.isUp) {
      const unreachable: CallEnd = { call: this, code: 'PEER_UNREACHABLE', certain: true, to }
      const afterMs = kernel.network.connections ? timeoutMs : Math.min(UNREACHABLE_AFTER_MS, timeoutMs)
      kernel.schedule(KIND.callEnd, node.index, afterMs, channel, unreachable)
      return
    }
    const timeout: CallEnd = { call: this, code: 'CALL_TIMEOUT', certain: false, to }
    const graceMs = excludesHandshake ? kernel.handshakeTicks(node.index, target.index) / TICKS_PER_MS : 0
    kernel.schedule(KIND.callEnd, node.index, timeoutMs + graceMs, channel, timeout)
    const arriving: RequestEvent = { call: this, packet }
    const bytes = kernel.measure(kernel.channels[channel]!, packet, node.index, target.index)
    kernel.send(KIND.request, node.index, target.index, channel, arriving, bytes, cause)
  }

  protected override end(): boolean {
    this.#signal?.removeEventListener('abort', this.#abort)
    return super.end()
  }
}

/** The payload of a request event. */
interface RequestEvent {
  readonly call: Call
  readonly packet: unknown
}

/** The payload of a reply event. */
interface ReplyEvent {
  readonly call: Call
  readonly outcome: { readonly reply: unknown } | { readonly error: unknown }
}

/** The payload of an event that fails a call without a reply. */
interface CallEnd {
  readonly call: Call
  readonly code: 'PEER_UNREACHABLE' | 'CALL_TIMEOUT' | 'CONNECTION_LOST'
  readonly certain: boolean
  readonly to: PeerId
}

const END_MESSAGES = {
  PEER_UNREACHABLE: 'cannot be reached',
  CALL_TIMEOUT: 'did not answer in time',
  CONNECTION_LOST: 'disconnected before it answered',
} as const

/** Delivers RPC requests, replies and failures. */
export class RpcDispatcher {
  readonly #kernel: Kernel

  constructor(kernel: Kernel) {
    this.#kernel = kernel
  }

  dispatch(kind: number, node: NodeState, origin: NodeState, channel: number, payload: unknown): void {
    if (kind === KIND.sleep) (payload as PendingPromise).succeed()
    else if (kind === KIND.request) this.#answer(node, origin, channel, payload as RequestEvent)
    else if (kind === KIND.reply) this.#conclude(payload as ReplyEvent)
    else {
      const { call, code, certain, to } = payload as CallEnd
      this.#kernel.cause = call.failureCause
      if (call.isOpen) call.fail(new RoostError(code, `${to} ${END_MESSAGES[code]}`, { certain, data: { peer: to } }))
    }
  }

  /** Sends a connection reset to the caller of a node that went down. The network may drop the reset. */
  resetConnection(payload: unknown, caller: NodeState, gone: NodeState): void {
    const end: CallEnd = {
      call: (payload as RequestEvent).call,
      code: 'CONNECTION_LOST',
      certain: false,
      to: gone.id,
    }
    if (end.call.isOpen) this.#kernel.transmit(KIND.callEnd, gone.index, caller.index, 0, end)
  }

  /** Ends a node's RPCs. A graceful stop rejects its pending promises; a crash leaves them unsettled. */
  leave(node: NodeState, { inOrder }: { readonly inOrder: boolean }): void {
    for (const env of node.services) {
      if (env === undefined) continue
      for (const call of env.answering ?? []) this.resetConnection({ call, packet: undefined }, call.env.node, node)
      this.#kernel.answersOpen -= env.answering?.size ?? 0
      env.answering?.clear()
      if (inOrder) env.cancel()
      else env.open?.clear()
    }
    this.#kernel.unsettled = true
  }

  #answer(node: NodeState, caller: NodeState, channel: number, { call, packet }: RequestEvent): void {
    const env = node.services[channel]
    if (env === undefined) {
      const unknown = new RoostError('PROTOCOL_UNKNOWN', `${node.id} does not serve ${call.env.wire.id}`)
      this.#return(node, caller, channel, call, { error: unknown.toJSON() })
      return
    }
    const answered = (reply: unknown): void => {
      if (env.answering?.delete(call)) this.#kernel.answersOpen--
      if (env.isAlive) this.#return(node, caller, channel, call, this.#packReply(env, reply))
    }
    const failed = (thrown: unknown): void => {
      if (env.answering?.delete(call)) this.#kernel.answersOpen--
      if (env.isAlive) this.#return(node, caller, channel, call, { error: asRoostError(thrown).toJSON() })
    }
    try {
      if (env.answering && env.answering.size >= ANSWERS_OPEN_MAX)
        throw new RoostError('BUSY', `${node.id} is already handling ${ANSWERS_OPEN_MAX} requests`)
      const reply = env.service.answer(caller.id, this.#unpackRequest(env, packet))
      if (!isPromise(reply)) return answered(reply)
      env.answering ??= new Set()
      if (!env.answering.has(call)) this.#kernel.answersOpen++
      env.answering.add(call)
      reply.then(answered, failed)
    } catch (thrown) {
      failed(thrown)
    }
  }

  #return(node: NodeState, caller: NodeState, channel: number, call: Call, outcome: ReplyEvent['outcome']): void {
    const { codecMode } = this.#kernel
    const packed =
      codecMode !== undefined && 'error' in outcome
        ? { error: codecMode.pack(outcome.error, ERROR_BYTES_MAX) }
        : outcome
    const returning: ReplyEvent = { call, outcome: packed }
    const bytes = this.#kernel.measure(
      this.#kernel.channels[channel]!,
      'error' in packed ? packed.error : packed.reply,
      node.index,
      caller.index,
    )
    const cause = this.#kernel.follow(KIND.reply, node.index, caller.index, channel)
    this.#kernel.send(KIND.reply, node.index, caller.index, channel, returning, bytes, cause)
  }

  #conclude({ call, outcome }: ReplyEvent): void {
    if (!call.isOpen) return // The call has already failed, or this reply is a duplicate.
    const { codecMode } = this.#kernel
    const { wire } = call.env
    try {
      if ('error' in outcome) {
        const record =
          codecMode === undefined ? outcome.error : codecMode.unpack(outcome.error as Packet, ERROR_BYTES_MAX)
        call.fail(errorFromRecord(record))
      } else if (codecMode === undefined) call.succeed(outcome.reply)
      else call.succeed(wire.parseReply(codecMode.unpack(outcome.reply as Packet, wire.messageBytesMax)))
    } catch (thrown) {
      call.fail(asRoostError(thrown))
    }
  }

  #unpackRequest(env: ServiceEnv, packet: unknown): unknown {
    const { codecMode } = this.#kernel
    return codecMode === undefined
      ? packet
      : env.wire.parseRequest(codecMode.unpack(packet as Packet, env.wire.messageBytesMax))
  }

  #packReply(env: ServiceEnv, reply: unknown): ReplyEvent['outcome'] {
    const { codecMode } = this.#kernel
    if (codecMode === undefined) return { reply }
    try {
      return { reply: this.#kernel.pack(reply, env.wire.messageBytesMax) }
    } catch (thrown) {
      // The request has taken effect; only its answer is too large.
      const { code, message, data } = asRoostError(thrown)
      const error: ErrorRecord = new RoostError(code, message, { certain: false, ...(data && { data }) }).toJSON()
      return { error }
    }
  }
}

function isPromise(value: unknown): value is Promise<unknown> {
  return typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function'
}
