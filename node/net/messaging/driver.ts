import type { Connection, Stream } from '@libp2p/interface'
import { decode, encode, LastEncoded } from '../../codec/index.ts'
import { RoostError, asRoostError } from '../../../overlay/index.ts'
import type {
  CallEnv,
  CallOptions,
  CallWire,
  Env,
  ErrorCode,
  PeerId,
  Plain,
  Protocol,
  Service,
  Runtime,
  Wire,
} from '../../../overlay/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import { assert } from './assert.ts'
import { after } from './timers.ts'
import type { Counters } from '../base/index.ts'
import {
  BODY_BYTES_MAX,
  decodeEnvelope,
  decodeError,
  encodeEnvelope,
  encodeError,
  type Envelope,
} from '../framing/index.ts'
import { RpcScope } from './rpc-scope.ts'
import { protocolName } from '../admission/index.ts'
import { Link, cancelled } from './link.ts'
import { ProtocolRunner } from './protocol-runner.ts'

/**
 * Implements `Env` and `CallEnv` on the real network, over one framed stream per peer. A frame's envelope is decoded
 * first, so that the protocol's size limit applies before the body is parsed. Every frame results in a parsed message,
 * a reply, or a violation that counts towards banning the peer (`PeerScorer`).
 */
export const GRID_PROTOCOL = '/roost/grid/1'

/** The maximum number of concurrent requests from one peer. Further ones get `BUSY`. */
export const ANSWERS_OPEN_MAX = 256
/** The maximum length of an unsupported protocol's id in an error message. */
const ID_CHARS_MAX = 128

export interface DriverDependencies {
  /** Returns a peer's name for error messages. */
  readonly peerName: (peer: PeerId) => string
  readonly runtime: Runtime
  readonly log: Log
  readonly counters: Counters
  /** Opens a grid stream to an admitted peer. Rejects with a `RoostError`. */
  readonly open: (peer: PeerId) => Promise<{ stream: Stream; connection: Connection }>
  /** Returns whether a peer has just responded to a dial. */
  readonly isHandshaking: (peer: PeerId) => boolean
  /** Counts a rejected message against a peer. */
  readonly penalize: (peer: PeerId, protocol: string, reason: string) => void
}

interface Channel {
  readonly messageBytesMax: number
  /** Delivers a message to a protocol. Throws if it cannot be parsed. */
  receive?(from: PeerId, body: Uint8Array): void
  /** Handles a request and returns the encoded reply. Any error is sent to the caller. */
  answer?(from: PeerId, body: Uint8Array): Promise<Uint8Array>
  stop(): void
}

interface Peer {
  readonly link: Link
  answersOpenCount: number
}

export class Driver {
  readonly #dependencies: DriverDependencies
  readonly #channels = new Map<string, Channel>()
  readonly #peers = new Map<PeerId, Peer>()
  /** Avoids re-encoding a message that is sent to several peers. */
  readonly #sent = new LastEncoded()
  /** Bytes sent, by versioned protocol id. */
  readonly #sentBytes = new Map<string, number>()
  /** Bytes of requests and replies sent, by versioned protocol id. */
  readonly #callBytes = new Map<string, number>()
  readonly #openCallCounts = new Map<string, number>()
  readonly #cancelledCallCounts = new Map<string, number>()
  /** It starts at random, so that a peer's late reply to this node's previous process matches no call. */
  #nextCallId = 1 + Math.floor(Math.random() * 2 ** 31)
  #isStopped = false

  constructor(dependencies: DriverDependencies) {
    this.#dependencies = dependencies
  }

  get linksCount(): number {
    return this.#peers.size
  }

  get callsOpenCount(): number {
    return [...this.#peers.values()].reduce((sum, { link }) => sum + link.callsOpenCount, 0)
  }

  get waitingBytes(): number {
    return [...this.#peers.values()].reduce((sum, { link }) => sum + link.waitingBytes, 0)
  }

  /** Per-protocol metrics: pending and cancelled calls, and the bytes of messages and of RPCs. */
  get protocolMetrics(): Readonly<Record<string, number>> {
    return {
      ...sumByProtocol(this.#openCallCounts, (protocol) => `grid_open_${protocol}_calls_count`),
      ...sumByProtocol(this.#cancelledCallCounts, (protocol) => `grid_cancelled_${protocol}_calls`),
      ...sumByProtocol(this.#sentBytes, (protocol) => `grid_sent_${protocol}_bytes`),
      ...sumByProtocol(this.#callBytes, (protocol) => `grid_rpc_${protocol}_bytes`),
    }
  }

  mount<Message, Timer, Event>(
    wire: Wire<Message>,
    protocol: Protocol<Message, Timer, Event>,
    onEvent: (event: Event) => void,
  ): Env<Message, Timer, Event> {
    const { runtime, log, counters } = this.#dependencies
    const send = (to: PeerId, message: Message): void => this.#send(to, wire, message)
    const runner = new ProtocolRunner<Message, Timer, Event>(wire.id, protocol, onEvent, {
      runtime,
      log,
      counters,
      send,
    })
    this.#addChannel(wire.id, {
      messageBytesMax: wire.messageBytesMax,
      receive: (from, body) => runner.receive(from, this.#read(from, body, wire, wire.parse)),
      stop: () => runner.stop(),
    })
    try {
      runner.start()
    } catch (thrown) {
      this.unmount(wire.id)
      throw thrown
    }
    return runner.env
  }

  serve<Request, Reply>(wire: CallWire<Request, Reply>, service: Service<Request, Reply>): CallEnv<Request, Reply> {
    const { runtime } = this.#dependencies
    const scope = new RpcScope(runtime)
    const { messageBytesMax } = wire
    const encodeReply = (reply: Reply): Uint8Array => {
      const body = encode(reply as Plain)
      if (body.length > messageBytesMax)
        throw new RoostError(
          'MESSAGE_TOO_LARGE',
          `reply of ${body.length} bytes exceeds the limit of ${messageBytesMax}`,
          { certain: false },
        )
      return body
    }
    this.#addChannel(wire.id, {
      messageBytesMax,
      answer: async (from, body) => {
        const request = this.#read(from, body, wire, wire.parseRequest)
        return encodeReply(await service.answer(from, request))
      },
      stop: () => scope.stop(),
    })
    return scope.env<Request, Reply>(async (to, request, options) => {
      const body = await this.#call(to, wire, request as Plain, {
        ...options,
        timeoutMs: Math.max(1, options.timeoutMs),
      })
      try {
        return this.#read(to, body, wire, wire.parseReply)
      } catch (cause) {
        const error = asRoostError(cause)
        throw new RoostError(error.code, `invalid reply from ${this.#dependencies.peerName(to)}: ${error.message}`, {
          cause,
          certain: false,
        })
      }
    })
  }

  unmount(wireId: string): void {
    const channel = this.#channels.get(wireId)
    this.#channels.delete(wireId)
    channel?.stop()
  }

  /** Accepts a grid stream from an admitted peer. */
  accept(stream: Stream, connection: Connection): void {
    if (this.#isStopped) stream.abort(new Error('stopped'))
    else this.#peer(connection.remotePeer.toString()).link.accept(stream, connection)
  }

  /** Returns the time since a frame was exchanged with a peer, or Infinity if there is no stream. */
  quietMsOf(peer: PeerId): number {
    return this.#peers.get(peer)?.link.quietMs ?? Infinity
  }

  /** Returns the number of open calls with a peer in both directions, plus one while its stream is being replaced. */
  openWorkCountOf(id: PeerId): number {
    const peer = this.#peers.get(id)
    return peer ? peer.link.callsOpenCount + peer.answersOpenCount + Number(peer.link.isSwitching) : 0
  }

  /** Holds back the messages and requests to a peer; see `Link.hold`. */
  hold(peer: PeerId): () => void {
    return this.#peer(peer).link.hold()
  }

  /** Moves a peer's messages to its new direct connection. */
  leaveRelay(peer: PeerId): void {
    this.#peers.get(peer)?.link.leaveRelay()
  }

  stop(): void {
    this.#isStopped = true
    for (const wireId of [...this.#channels.keys()]) this.unmount(wireId)
    const reason = new RoostError('CANCELLED', 'the node is stopping', { certain: false })
    for (const { link } of [...this.#peers.values()]) link.stop(reason)
    this.#peers.clear()
  }

  #addChannel(id: string, channel: Channel): void {
    assert(!this.#isStopped, 'the network is stopped')
    assert(!this.#channels.has(id), `${id} is already mounted`)
    assert(channel.messageBytesMax <= BODY_BYTES_MAX, `${id} declares a message limit above ${BODY_BYTES_MAX} bytes`)
    this.#channels.set(id, channel)
  }

  #send<Message>(to: PeerId, wire: Wire<Message>, message: Message): void {
    if (this.#isStopped) return
    const body = this.#sent.encode(message as Plain)
    addTo(this.#sentBytes, wire.id, body.length)
    const isSmall = body.length <= wire.messageBytesMax
    const frame = { channel: wire.id, kind: 'message', id: 0, body } as const
    if (isSmall && this.#peer(to).link.send(encodeEnvelope(frame))) return
    this.#dependencies.counters.add('grid_dropped_messages')
    if (!isSmall)
      this.#dependencies.log.warn(
        { peer: to, protocol: wire.id, bytes: body.length },
        'dropped an oversized outgoing message',
      )
  }

  async #call(
    to: PeerId,
    wire: { readonly id: string; readonly messageBytesMax: number },
    request: Plain,
    options: CallOptions,
  ): Promise<Uint8Array> {
    if (this.#isStopped || options.signal?.aborted) throw cancelled(to)
    const body = encode(request)
    if (body.length > wire.messageBytesMax)
      throw new RoostError(
        'MESSAGE_TOO_LARGE',
        `request of ${body.length} bytes exceeds the limit of ${wire.messageBytesMax}`,
      )
    if (to === this.#dependencies.runtime.self) return await this.#answerSelf(wire.id, body, options)
    const frameOf = (id: number): Uint8Array => encodeEnvelope({ channel: wire.id, kind: 'request', id, body })
    addTo(this.#callBytes, wire.id, body.length)
    addTo(this.#openCallCounts, wire.id, 1)
    try {
      return await this.#peer(to).link.call(frameOf, options)
    } finally {
      addTo(this.#openCallCounts, wire.id, -1)
      if (options.signal?.aborted) addTo(this.#cancelledCallCounts, wire.id, 1)
    }
  }

  async #answerSelf(wireId: string, body: Uint8Array, { timeoutMs, signal }: CallOptions): Promise<Uint8Array> {
    const { self } = this.#dependencies.runtime
    const limit = Promise.withResolvers<never>()
    const late = (): RoostError =>
      new RoostError('CALL_TIMEOUT', `no response within ${timeoutMs} ms`, { certain: false })
    const stopTimer = after(timeoutMs, () => limit.reject(late()))
    const onAbort = (): void => limit.reject(cancelled(self))
    signal?.addEventListener('abort', onAbort)
    try {
      return await Promise.race([this.#answered(self, wireId, body), limit.promise])
    } catch (thrown) {
      // Serialise the error so that local and remote calls fail in the same way.
      throw decodeError(encodeError(asRoostError(thrown)))
    } finally {
      stopTimer()
      signal?.removeEventListener('abort', onAbort)
    }
  }

  #peer(id: PeerId): Peer {
    const known = this.#peers.get(id)
    if (known !== undefined) return known
    const { runtime, counters, open, peerName } = this.#dependencies
    const link = new Link(id, {
      peerName,
      self: runtime.self,
      counters,
      nextCallId: () => this.#nextCallId++,
      open: () => open(id),
      isHandshaking: () => this.#dependencies.isHandshaking(id),
      onFrame: (frame) => this.#take(id, peer, frame),
      onUnreadable: (error) => this.#malformed(id, 'grid', reasonOf(error, 'unreadable')),
      onStalled: () => {
        counters.add('grid_stalled_streams')
        this.#penalize(id, 'grid', 'stalled')
      },
      onIdle: () => this.#forgetIfIdle(id, peer),
    })
    const peer: Peer = { link, answersOpenCount: 0 }
    this.#peers.set(id, peer)
    return peer
  }

  #take(from: PeerId, peer: Peer, frame: Uint8Array): void {
    const { counters } = this.#dependencies
    counters.add('grid_received_frames')
    counters.add('grid_received_bytes', frame.length)
    let envelope: Envelope
    try {
      envelope = decodeEnvelope(frame)
    } catch {
      return this.#malformed(from, 'grid', 'unreadable')
    }
    if (envelope.kind === 'message') this.#takeMessage(from, envelope)
    else if (envelope.kind === 'request') void this.#takeRequest(from, peer, envelope)
    else if (envelope.kind === 'reply') peer.link.settle(envelope.id, { body: envelope.body })
    else peer.link.settle(envelope.id, { error: decodeError(envelope.body) })
  }

  #takeMessage(from: PeerId, { channel, body }: Envelope): void {
    const mounted = this.#channels.get(channel)
    if (mounted?.receive === undefined) return this.#dependencies.counters.add('grid_unknown_protocol_frames')
    try {
      mounted.receive(from, body)
    } catch (thrown) {
      this.#dependencies.log.debug({ peer: from, protocol: channel, err: thrown }, 'rejected a message')
    }
  }

  async #takeRequest(from: PeerId, peer: Peer, { channel, id, body }: Envelope): Promise<void> {
    const { counters, log } = this.#dependencies
    if (peer.answersOpenCount >= ANSWERS_OPEN_MAX) {
      counters.add('grid_busy_answers')
      this.#penalize(from, 'grid', 'busy')
      const busy = new RoostError('BUSY', `more than ${ANSWERS_OPEN_MAX} concurrent requests`)
      peer.link.answer(encodeEnvelope({ channel, kind: 'error', id, body: encodeError(busy) }))
      return
    }
    peer.answersOpenCount++
    let answer: Pick<Envelope, 'kind' | 'body'>
    try {
      answer = { kind: 'reply', body: await this.#answered(from, channel, body) }
      addTo(this.#callBytes, channel, answer.body.length)
    } catch (thrown) {
      if (!(thrown instanceof RoostError)) {
        counters.add('grid_handler_errors')
        log.error({ err: thrown, protocol: channel, peer: from }, 'RPC handler failed')
      } else {
        const reason = REFUSED_BY_SERVICE[thrown.code]
        if (reason !== undefined) this.#penalize(from, protocolName(channel), reason)
      }
      answer = { kind: 'error', body: encodeError(asRoostError(thrown)) }
    }
    peer.answersOpenCount--
    const isSent = peer.link.answer(encodeEnvelope({ channel, id, ...answer }))
    if (!isSent) {
      counters.add('grid_dropped_answers')
      if (peer.link.waitingBytes > 0) this.#penalize(from, 'grid', 'unread')
    }
    this.#forgetIfIdle(from, peer)
  }

  #forgetIfIdle(id: PeerId, peer: Peer): void {
    if (this.#peers.get(id) === peer && peer.link.isIdle && peer.answersOpenCount === 0) this.#peers.delete(id)
  }

  async #answered(from: PeerId, wireId: string, body: Uint8Array): Promise<Uint8Array> {
    const channel = this.#channels.get(wireId)
    if (channel?.answer !== undefined) return await channel.answer(from, body)
    this.#dependencies.counters.add('grid_unknown_protocol_frames')
    const id = wireId.slice(0, ID_CHARS_MAX)
    const others = [...this.#channels.keys()].filter((other) => other.startsWith(id.replace(/[^/]*$/, '')))
    const supported = others.length === 0 ? '' : `; supported versions: ${others.join(', ')}`
    throw new RoostError('PROTOCOL_UNKNOWN', `unsupported protocol ${id}${supported}`)
  }

  /** Decodes and parses a body. If it is invalid, counts that against the sender and throws a `RoostError`. */
  #read<Message>(
    from: PeerId,
    body: Uint8Array,
    wire: { readonly id: string; readonly messageBytesMax: number },
    parse: (value: unknown) => Message,
  ): Message {
    let fault = 'unreadable'
    try {
      const value = decode(body, { bytesMax: wire.messageBytesMax })
      fault = 'malformed'
      return parse(value)
    } catch (thrown) {
      this.#malformed(from, protocolName(wire.id), reasonOf(thrown, fault))
      throw thrown
    }
  }

  #malformed(peer: PeerId, protocol: string, reason: string): void {
    this.#dependencies.counters.add('grid_malformed_frames')
    this.#penalize(peer, protocol, reason)
  }

  #penalize(peer: PeerId, protocol: string, reason: string): void {
    const { runtime, penalize } = this.#dependencies
    if (peer !== runtime.self) penalize(peer, protocol, reason)
  }
}

/** Service errors that count against the caller, because honest nodes rarely or never cause them. */
const REFUSED_BY_SERVICE: Readonly<Partial<Record<ErrorCode, string>>> = {
  SIGNATURE_INVALID: 'forged',
  DENIED: 'denied',
  BUSY: 'busy',
}

function reasonOf(thrown: unknown, otherwise: string): string {
  return thrown instanceof RoostError && thrown.code === 'MESSAGE_TOO_LARGE' ? 'oversized' : otherwise
}

function addTo(counts: Map<string, number>, key: string, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count)
}

/** Sums counts over all versions of each protocol. */
function sumByProtocol(
  counts: ReadonlyMap<string, number>,
  nameOf: (protocol: string) => string,
): Record<string, number> {
  const sums = new Map<string, number>()
  for (const [id, count] of counts) addTo(sums, nameOf(protocolName(id).replaceAll('-', '_')), count)
  return Object.fromEntries(sums)
}
