import type { BatchMember, PeerId, Protocol } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { type Cause, Caused, causeOfArrival } from './cause.ts'
import { Channel } from './channel.ts'
import { Clock, delayError, delayTicks, isDelay, TICKS_PER_MS } from './clock.ts'
import type { RpcDispatcher } from './rpc.ts'
import { BatchRunner } from './batch/batch-runner.ts'
import { digestWord } from './digest.ts'
import type { PrefetchList } from './queue/prefetch.ts'
import { IncarnationTable } from './incarnation-table.ts'
import type { Network } from './network.ts'
import type { NodeState } from './node.ts'
import type { Packet, CodecMode } from './codec-mode.ts'
import type { ProtocolEnv } from './protocol-env.ts'
import { EventQueue } from './queue/queue.ts'
import { Roster } from './roster.ts'
import * as layout from './queue/rows.ts'
import { unpackHashes } from './memory/hash-packing.ts'
import { plainBytes, plainOf } from './size.ts'
import { Trace, typeWord } from './trace.ts'

const { KIND } = layout

/**
 * A run fails once a timer without a delay has been set in this many consecutive ticks. Such a loop takes a million
 * events per node for each simulated second. The limit is far longer than any chain of deferred work.
 */
const SPIN_TICKS_MAX = 100 * TICKS_PER_MS

/** The running totals of a simulation. */
export interface Counts {
  /** Events taken from the queue: messages, timers, RPCs, actions. */
  events: number
  /** Messages, requests and replies sent. */
  sent: number
  /** Messages dropped by the network, or sent to a node that is down or unknown. */
  lost: number
  /** Events addressed to an incarnation that has since ended. */
  late: number
  /** Messages rejected as too large, malformed or for a protocol that is not mounted. */
  refused: number
  /** Bytes sent. This is an estimate in `plain` mode (see traffic.ts). */
  bytesSent: number
}

/** The payload of a departure: the event that will arrive. */
interface Departure {
  readonly kind: number
  readonly to: number
  readonly payload: unknown
}

/** Observes a run between events. */
export interface Watch {
  /** The time of the next check, or -1 to check after every event. */
  readonly dueTicks: number
  /** Returns true to stop the run. Throwing also ends it. */
  check(nowTicks: number): boolean
}

/**
 * The event loop: takes the next event, advances the clock and dispatches the event to its node. It is internal to the
 * engine; scenarios and tests use `Simulation`.
 */
export class Kernel {
  readonly clock = new Clock()
  readonly trace = new Trace()
  readonly queue: EventQueue
  readonly nodes: NodeState[] = []
  readonly roster = new Roster()
  /** Each node's incarnation (see `NodeState.incarnation`), negated while the node is paused. */
  readonly incarnations = new IncarnationTable()
  /** How many nodes are up. */
  upCount = 0
  readonly channels: Channel[] = []
  readonly counts: Counts = { events: 0, sent: 0, lost: 0, late: 0, refused: 0, bytesSent: 0 }
  readonly codecMode: CodecMode | undefined
  readonly seed: number
  /** The simulated network. Assigned right after construction, like `rpc`, because of a circular reference. */
  network!: Network
  rpc!: RpcDispatcher
  /**
   * Set if an event may have resolved a promise. The run then drains the microtask queue before the next event.
   * Synchronous protocols never pay for this.
   */
  unsettled = false
  /** The number of RPC handlers in progress. Any message or timer may unblock one of them. */
  answersOpen = 0
  /** Whether a host's event listener may resolve a promise. */
  listenersResolve = true
  /** Whether any node has ever served RPCs. */
  usesRpc = false
  /** Observes the size of everything that is sent. */
  tap: ((channel: number, bytes: number, from: number, to: number) => void) | undefined
  /** Observes each message, request and reply just before it is handled. */
  onArrival: ((from: number, to: number) => void) | undefined
  /** The cause of the event being handled, until the next event. It covers the event's promise callbacks. */
  cause: Cause | undefined
  /** The first mistake in the use of an env. It ends the run even if the protocol catches the error. */
  misuse: unknown
  readonly #channelOf = new Map<string, Channel>()
  /** The sender of the message being handled, or empty between messages. */
  #senderId: PeerId = ''
  #senderIndex = -1
  /** Emitted events not yet delivered to their hosts, as alternating env and event entries. */
  readonly #outbox: unknown[] = []
  #outboxCount = 0
  #inHandler = false
  #flushing = false
  /** The first and last of the consecutive ticks in which a timer without a delay was set. */
  #spinFromTicks = 0
  #spinUntilTicks = 0

  constructor(options: {
    readonly seed: number
    readonly eventsPendingMax: number
    readonly codecMode: CodecMode | undefined
  }) {
    this.queue = new EventQueue(options.eventsPendingMax, (upcoming) => this.#prefetch(upcoming))
    this.codecMode = options.codecMode
    this.seed = options.seed
  }

  find(id: PeerId): NodeState | undefined {
    const index = this.indexOf(id)
    return index < 0 ? undefined : this.nodes[index]
  }

  /** Returns a node's index, or -1. Half of all messages are replies to the current sender, which needs no lookup. */
  indexOf(id: PeerId): number {
    return id === this.#senderId ? this.#senderIndex : this.roster.indexOf(id)
  }

  attach(node: NodeState): void {
    this.roster.add(node.id)
    this.nodes.push(node)
    this.incarnations.add()
    for (const channel of this.channels) channel.clear(node.index)
  }

  channelOf(wireId: string): Channel {
    let channel = this.#channelOf.get(wireId)
    if (channel === undefined) {
      channel = new Channel(wireId, this.channels.length, this.nodes.length)
      this.#channelOf.set(wireId, channel)
      this.channels.push(channel)
    }
    return channel
  }

  /** Returns whether a delay is valid. If not, the run ends with an error that names `what`. */
  checkDelay(what: string, ms: number): boolean {
    if (isDelay(ms)) return true
    this.#noteMisuse(delayError(what, ms))
    return false
  }

  /** Schedules a local event, such as a timer. */
  schedule(kind: number, index: number, afterMs: number, channel: number, payload: unknown): void {
    if (!this.checkDelay('a delay', afterMs)) return
    if (afterMs <= 0) this.#checkSpin(afterMs)
    const atTicks = this.clock.nowTicks + delayTicks(afterMs)
    const { cause } = this
    const isCaused = cause !== undefined && (kind === KIND.sleep || (kind === KIND.timer && this.isFollowed(channel)))
    const queued = isCaused ? new Caused(cause, payload) : payload
    this.queue.add(atTicks, kind, index, Math.abs(this.incarnations.at(index)), index, channel, queued)
  }

  /** Returns whether what is now sent on a channel is part of an operation. */
  isFollowed(channel: number): boolean {
    return this.cause !== undefined && this.cause.operation.includes(this.channels[channel]!.wireId)
  }

  /** Counts a message towards the current operation, if it is part of one, and returns the cause of its arrival. */
  follow(kind: number, from: number, to: number, channel: number): Cause | undefined {
    if (!this.isFollowed(channel)) return undefined
    return causeOfArrival(this.cause!, kind, this.channels[channel]!.wireId, from, to)
  }

  /** Sends a message, request or reply through its sender's uplink. `bytes` is the result of `measure`. */
  send(
    kind: number,
    from: number,
    to: number,
    channel: number,
    payload: unknown,
    bytes: number,
    cause: Cause | undefined,
  ): void {
    const carried = cause === undefined ? payload : new Caused(cause, payload)
    const { uplinks } = this.network
    if (uplinks === undefined) return this.transmit(kind, from, to, channel, carried)
    const leavesAtTicks = uplinks.enqueue(from, bytes, this.clock.nowTicks)
    if (leavesAtTicks === undefined) return void this.countSend(from, -1)
    // As an event of the sender, a message that is still queued is lost if the sender goes down.
    const departure: Departure = { kind, to, payload: carried }
    this.queue.add(leavesAtTicks, KIND.departure, from, Math.abs(this.incarnations.at(from)), from, channel, departure)
  }

  /** Sends an event over the network, which may drop or duplicate it. */
  transmit(kind: number, from: number, to: number, channel: number, payload: unknown): void {
    for (let copies = this.countSend(from, to); copies > 0; copies--) this.carry(kind, from, to, channel, payload)
  }

  /** Counts a message to node `to` (-1 if unknown) and returns how many copies to deliver. */
  countSend(from: number, to: number): number {
    const { counts } = this
    counts.sent++
    const copies = to < 0 || (this.incarnations.at(to) & 1) === 0 ? 0 : this.network.copies(from, to)
    if (copies === 0) counts.lost++
    return copies
  }

  /** Returns how long a message must wait for its connection. */
  handshakeTicks(from: number, to: number): number {
    return this.network.connections?.waitTicks(from, to, this.clock.nowTicks) ?? 0
  }

  carry(kind: number, from: number, to: number, channel: number, payload: unknown): void {
    const atTicks = this.clock.nowTicks + this.handshakeTicks(from, to) + this.network.travelTicks(from, to)
    this.queue.add(atTicks, kind, to, Math.abs(this.incarnations.at(to)), from, channel, payload)
  }

  /**
   * Adds a payload to a channel's traffic: the value itself in `plain` mode, otherwise a packet. Returns its size, or 0
   * if nothing needs that.
   */
  measure({ meter, number }: Channel, payload: unknown, from: number, to: number): number {
    try {
      if (this.codecMode === undefined) meter.sample(payload)
      else meter.count((payload as Packet).bytesCount)
      if (this.tap === undefined && this.network.uplinks === undefined) return 0
      const bytes = this.codecMode === undefined ? plainBytes(plainOf(payload)) : (payload as Packet).bytesCount
      this.tap?.(number, bytes, from, to)
      return bytes
    } catch (thrown) {
      this.#noteMisuse(thrown)
      return 0
    }
  }

  /** Packs a value in the codec mode, which must be set. A value that cannot be encoded ends the run. */
  pack(value: unknown, bytesMax: number): Packet {
    try {
      return this.codecMode!.pack(value, bytesMax)
    } catch (thrown) {
      if (!(thrown instanceof RoostError && thrown.code === 'MESSAGE_TOO_LARGE')) this.#noteMisuse(thrown)
      throw thrown
    }
  }

  /**
   * Processes events up to `untilTicks`. Stops when none is left (`idle`), when one may have resolved a promise
   * (`unsettled`), or when the watch asks to stop (`watched`).
   */
  run(untilTicks: number, watch: Watch): 'idle' | 'unsettled' | 'watched' {
    const { queue, clock, counts, trace, incarnations } = this
    let { dueTicks } = watch
    while (queue.take(untilTicks)) {
      const { atTicks, kind, target, incarnation, origin, channel, payload: queued } = queue
      const isCaused = queued instanceof Caused
      const payload = isCaused ? queued.payload : queued
      this.cause = isCaused ? queued.cause : undefined
      clock.nowTicks = atTicks
      counts.events++
      const traced = kind === KIND.compact ? KIND.message : kind
      trace.note(atTicks | 0, traced, target, origin, this.#detail(kind, channel, payload))
      const mark = incarnations.at(target)
      if (mark === incarnation || kind === KIND.act) this.dispatch(kind, target, origin, channel, payload)
      else if (mark === -incarnation) this.#hold(kind, target, origin, channel, queued)
      else this.#miss(kind, origin, target, channel, payload)
      if (atTicks >= dueTicks) {
        if (watch.check(atTicks)) return 'watched'
        dueTicks = watch.dueTicks
      }
      if (this.unsettled) return 'unsettled'
    }
    return 'idle'
  }

  dispatch(kind: number, target: number, origin: number, channel: number, payload: unknown): void {
    // Local events have their node as the origin, and the reset of a connection carries no data.
    if (this.onArrival !== undefined && origin !== target && kind !== KIND.callEnd) this.onArrival(origin, target)
    this.#inHandler = true
    if (kind === KIND.compact) this.#deliverCompact(target, origin, channel, payload as number)
    else if (kind === KIND.message) this.#deliver(target, origin, channel, payload)
    else if (kind === KIND.timer) {
      const { batch, protocols, envs } = this.channels[channel]!
      if (batch !== undefined && batch.has(target)) batch.wake(target, payload)
      else protocols[target]!.wake(payload, envs[target]!)
    } else if (kind === KIND.departure) {
      const departure = payload as Departure
      this.transmit(departure.kind, target, departure.to, channel, departure.payload)
    } else {
      this.unsettled = true
      if (kind === KIND.act) (payload as () => void)()
      else this.rpc.dispatch(kind, this.nodes[target]!, this.nodes[origin]!, channel, payload)
    }
    this.#inHandler = false
    if (this.answersOpen > 0) this.unsettled = true
    if (this.#outboxCount > 0) this.#flush()
  }

  /** Starts a protocol, then delivers the events that it emitted. */
  start(env: ProtocolEnv, channel: Channel, protocol: Protocol<unknown, unknown, unknown>): void {
    const nested = this.#inHandler
    this.#inHandler = true
    channel.mount(env.node.index, env, protocol)
    if (!this.#startInBatch(env, channel, protocol)) protocol.start(env)
    this.#inHandler = nested
    if (!nested) this.#flush()
  }

  /**
   * Queues an event for the host. It is delivered after the current handler, or in a microtask if the host called the
   * protocol between events.
   */
  emit(env: ProtocolEnv, event: unknown): void {
    this.#outbox[this.#outboxCount++] = env
    this.#outbox[this.#outboxCount++] = event
    if (!this.#inHandler && !this.#flushing && this.#outboxCount === 2) queueMicrotask(() => this.#flush())
  }

  noteFault(node: NodeState, what: number): void {
    this.trace.note(this.clock.nowTicks, KIND.fault, node.index, node.index, what)
  }

  #checkSpin(afterMs: number): void {
    const { nowTicks } = this.clock
    if (nowTicks > this.#spinUntilTicks + 1) this.#spinFromTicks = nowTicks
    this.#spinUntilTicks = nowTicks
    if (nowTicks - this.#spinFromTicks >= SPIN_TICKS_MAX)
      this.#noteMisuse(new RangeError(`a timer repeats endlessly with a delay of ${afterMs} ms; use a positive delay`))
  }

  #noteMisuse(error: unknown): void {
    this.misuse ??= error
    this.unsettled = true
  }

  /** Starts a node in the channel's one batch if its protocol is batched and the mode is `plain`. Returns whether it did. */
  #startInBatch(env: ProtocolEnv, channel: Channel, protocol: Protocol<unknown, unknown, unknown>): boolean {
    const { batch, batchIndex } = protocol as Partial<BatchMember<unknown, unknown, unknown>>
    if (batch === undefined || batchIndex === undefined || this.codecMode !== undefined) return false
    channel.batch ??= new BatchRunner(this, channel, batch, env)
    if (channel.batch.batch !== batch) return false
    // A host without a listener needs no callbacks, so even the node's first messages can be compact.
    if (env.hasListener || batch.startAt === undefined) protocol.start(env)
    else batch.startAt(batchIndex, env)
    channel.batch.add(batchIndex, env)
    return true
  }

  #deliver(target: number, origin: number, channel: number, payload: unknown): void {
    const { batch, protocols, envs } = this.channels[channel]!
    const isBatched = batch !== undefined && batch.has(target)
    const env = isBatched ? batch.enter(target) : envs[target]
    let message = unpackHashes(payload)
    if (env === undefined) {
      this.counts.refused++
      return
    }
    if (this.codecMode !== undefined) {
      try {
        message = env.wire.parse(this.codecMode.unpack(payload as Packet, env.wire.messageBytesMax))
      } catch {
        this.counts.refused++
        return
      }
    }
    const from = this.roster.ids[origin]!
    this.#senderId = from
    this.#senderIndex = origin
    protocols[target]!.receive(from, message, env)
    this.#senderId = ''
    if (isBatched) batch.leave(env)
  }

  /** Delivers a compact message, expanding it if the recipient is outside the batch. */
  #deliverCompact(target: number, origin: number, channel: number, compact: number): void {
    const batch = this.channels[channel]!.batch!
    if (batch.has(target)) batch.receive(target, compact)
    else this.#deliver(target, origin, channel, batch.open(compact))
  }

  /** Prefetches the state that batched protocols need for upcoming events. */
  #prefetch(upcoming: PrefetchList): number {
    let sum = 0
    for (const { batch } of this.channels) if (batch !== undefined) sum ^= batch.prefetch(upcoming)
    return sum
  }

  /** Buffers an event for a paused node. */
  #hold(kind: number, target: number, origin: number, channel: number, payload: unknown): void {
    const held = this.nodes[target]!.held!
    if (kind !== KIND.compact) held.add(kind, origin, channel, payload)
    else held.add(KIND.message, origin, channel, this.channels[channel]!.batch!.open(payload as number))
  }

  /** Discards an event addressed to an incarnation that has ended. */
  #miss(kind: number, origin: number, target: number, channel: number, payload: unknown): void {
    this.counts.late++
    if (kind === KIND.compact) this.channels[channel]!.batch!.discard(payload as number)
    if (kind === KIND.request) this.rpc.resetConnection(payload, this.nodes[origin]!, this.nodes[target]!)
  }

  /** Delivers emitted events in order. Events emitted meanwhile join the end of the queue. */
  #flush(): void {
    if (this.#flushing) return
    this.#flushing = true
    const outbox = this.#outbox
    for (let index = 0; index < this.#outboxCount; index += 2) {
      const env = outbox[index] as ProtocolEnv
      const event = outbox[index + 1]
      outbox[index + 1] = undefined
      if (!env.isAlive) continue
      if (this.listenersResolve && this.usesRpc && env.node.usesRpc) this.unsettled = true
      env.onEvent(event)
    }
    this.#outboxCount = 0
    this.#flushing = false
  }

  /**
   * Returns a payload's contribution to the trace hash: a message's type in `plain` mode, otherwise its whole digest.
   */
  #detail(kind: number, channel: number, payload: unknown): number {
    if (kind === KIND.compact) return this.channels[channel]!.batch!.typeWordOf(payload as number)
    if (kind === KIND.message) {
      if (this.codecMode !== undefined) return digestWord((payload as Packet).content)
      const type = (payload as { readonly type?: unknown } | null)?.type
      return typeof type === 'string' ? typeWord(type) : 0
    }
    return kind === KIND.timer && typeof payload === 'number' ? payload | 0 : 0
  }
}

/** Formats a virtual time for error messages. */
export function describeTime(ticks: number): string {
  return `${(ticks / TICKS_PER_MS).toFixed(3)} ms`
}
