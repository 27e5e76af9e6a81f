import type { Connection, Stream } from '@libp2p/interface'
import { RoostError, asRoostError } from '../../../overlay/index.ts'
import type { CallOptions, PeerId } from '../../../overlay/index.ts'
import { after } from './timers.ts'
import type { Counters } from '../base/index.ts'
import { FRAME_BYTES_MAX, FrameStream } from '../framing/index.ts'

/**
 * Carries all grid protocol traffic to one peer over a single long-lived, bidirectional stream. The stream is opened on
 * demand and replaced if it fails. If both sides open one simultaneously, both are read, but only the one opened by the
 * smaller peer id is written to. The other is closed by its opener once it has drained. A `Lane` is one such stream.
 */

/**
 * The maximum number of bytes queued for a peer that is connecting or reads slowly. Above it, messages are dropped and
 * calls get `BUSY`.
 */
export const WAITING_BYTES_MAX = 4_194_304
const WAITING_COUNT_MAX = 4_096
/** The maximum number of pending calls to one peer. Further ones get `BUSY`. */
export const CALLS_OPEN_MAX = 1_024
/**
 * The maximum number of streams per peer; the oldest is aborted above it. Two are normal during a simultaneous open.
 */
const STREAMS_COUNT_MAX = 4
/** Streams opened this close together count as a simultaneous open rather than as a replacement. */
const SIMULTANEOUS_MS = 5_000

/** The errors that end a stream with invalid framing. */
const UNREADABLE_CODES: readonly string[] = ['MESSAGE_TOO_LARGE', 'MESSAGE_MALFORMED']

const FRAME_LIMITS = { frameBytesMax: FRAME_BYTES_MAX, writeBufferBytesMax: WAITING_BYTES_MAX }

export interface LinkDependencies {
  /** Returns a peer's name for error messages. */
  readonly peerName: (peer: PeerId) => string
  readonly self: PeerId
  readonly counters: Counters
  /** Returns a positive id that no earlier link has used, because the peer may still reply to that link's calls. */
  readonly nextCallId: () => number
  /** Opens a stream to the peer on an admitted connection. Rejects with a `RoostError`. */
  readonly open: () => Promise<{ stream: Stream; connection: Connection }>
  /** Returns whether the peer has just responded to a dial. */
  readonly isHandshaking: () => boolean
  /** Receives a frame from the peer. The bytes are valid only during the call. */
  readonly onFrame: (frame: Uint8Array) => void
  /** Called when a stream was aborted because of invalid framing. */
  readonly onUnreadable: (error: RoostError) => void
  /** Called when a stream was aborted because the peer stopped reading. */
  readonly onStalled: () => void
  /** Called when the link is idle and can be discarded. */
  readonly onIdle: () => void
}

interface Lane {
  readonly frames: FrameStream
  readonly connection: Connection
  readonly openedMs: number
  readonly isOurs: boolean
}

interface OpenCall {
  /**
   * The stream (lane) that carried the request, or undefined while it is queued. `between` means that this lane closed
   * gracefully while ours is still opening. The peer already has our new lane and will reply on it.
   */
  lane: Lane | 'between' | undefined
  /** When the request was sent, if it had to wait for a stream. */
  dequeuedMs?: number
  /** Resolves or rejects the call. */
  settle(outcome: { readonly body: Uint8Array } | { readonly error: RoostError }): void
}

export class Link {
  readonly #peer: PeerId
  readonly #dependencies: LinkDependencies
  readonly #lanes = new Set<Lane>()
  readonly #calls = new Map<number, OpenCall>()
  #current: Lane | undefined
  #waiting: { readonly frame: Uint8Array; readonly call: number | undefined }[] = []
  #waitingBytes = 0
  #isOpening = false
  #isHeld = false
  #usedMs = performance.now()

  constructor(peer: PeerId, dependencies: LinkDependencies) {
    this.#peer = peer
    this.#dependencies = dependencies
  }

  get callsOpenCount(): number {
    return this.#calls.size
  }

  get waitingBytes(): number {
    return this.#waitingBytes + (this.#current?.frames.waitingBytes ?? 0)
  }

  /** The time since a frame was last sent or received. */
  get quietMs(): number {
    return performance.now() - this.#usedMs
  }

  /** Whether frames may be on their way outside the current stream. */
  get isSwitching(): boolean {
    return this.#isOpening || this.#lanes.size > 1
  }

  /** Queues messages and requests instead of sending them. Returns the function that sends them, redialing if needed. */
  hold(): () => void {
    this.#isHeld = true
    return () => {
      this.#isHeld = false
      const current = this.#writable()
      if (current !== undefined) this.#sendWaiting(current)
      else if (this.#waiting.length > 0 && !this.#isOpening) void this.#open()
    }
  }

  /** Whether the link has no streams, calls or queued frames. */
  get isIdle(): boolean {
    return this.#lanes.size === 0 && this.#calls.size === 0 && this.#waiting.length === 0 && !this.#isOpening
  }

  /** Sends a frame on a best-effort basis. Returns false, dropping it, if the queue is full. */
  send(frame: Uint8Array): boolean {
    return this.#put(frame, undefined)
  }

  /** Sends a reply unless that would need a new connection, in which case the caller has already failed. */
  answer(frame: Uint8Array): boolean {
    const current = this.#writable()
    return current ? this.#write(current, frame, undefined) : this.#isOpening && this.#put(frame, undefined)
  }

  /**
   * Sends the request that `makeFrame` builds for a new id, and returns the reply. See `CallEnv.call` for the errors.
   */
  call(
    makeFrame: (id: number) => Uint8Array,
    { timeoutMs, signal, excludesHandshake }: CallOptions,
  ): Promise<Uint8Array> {
    if (this.#calls.size >= CALLS_OPEN_MAX) return Promise.reject(this.#busy())
    const id = this.#dependencies.nextCallId()
    const frame = makeFrame(id)
    return new Promise((resolve, reject) => {
      const settle: OpenCall['settle'] = (outcome) => {
        if (!this.#calls.delete(id)) return
        stopTimer()
        signal?.removeEventListener('abort', onAbort)
        if (call.lane === undefined) this.#forget(id)
        if ('body' in outcome) resolve(outcome.body)
        else reject(outcome.error)
        this.#maybeIdle()
      }
      const onTimeout = (): void => {
        const graceMs = excludesHandshake ? this.#handshakeGraceMs(call, timeoutMs) : 0
        if (graceMs > 0) stopTimer = after(graceMs, onTimeout)
        else settle({ error: this.#late(timeoutMs, call.lane !== undefined) })
      }
      let stopTimer = after(timeoutMs, onTimeout)
      const onAbort = (): void => settle({ error: cancelled(this.#name) })
      const call: OpenCall = { lane: undefined, settle }
      this.#calls.set(id, call)
      signal?.addEventListener('abort', onAbort)
      if (!this.#put(frame, id)) settle({ error: this.#busy() })
    })
  }

  /** Completes the call with this id. Unknown ids are ignored. */
  settle(id: number, outcome: { readonly body: Uint8Array } | { readonly error: RoostError }): void {
    this.#calls.get(id)?.settle(outcome)
  }

  /** Accepts a stream that the peer opened. */
  accept(stream: Stream, connection: Connection): void {
    const lane = this.#addLane(stream, connection, false)
    const current = this.#writable()
    if (current === undefined || this.#yieldsTo(current, lane)) this.#use(lane)
  }

  /** Replaces a relayed stream. Only the side with the smaller id does so, because its stream wins a tie. */
  leaveRelay(): void {
    const isRelayed = this.#writable()?.connection.direct === false
    if (isRelayed && !this.#isOpening && this.#dependencies.self < this.#peer) void this.#open()
  }

  /** Closes the link and fails its pending calls with `reason`. */
  stop(reason: RoostError): void {
    this.#waiting = []
    this.#waitingBytes = 0
    for (const call of [...this.#calls.values()]) call.settle({ error: reason })
    for (const lane of [...this.#lanes]) lane.frames.abort(reason)
  }

  /** Returns how much longer a call may wait if the time spent on a handshake does not count. */
  #handshakeGraceMs({ lane, dequeuedMs = -Infinity }: OpenCall, timeoutMs: number): number {
    if (lane === undefined) return this.#dependencies.isHandshaking() ? timeoutMs : 0
    return dequeuedMs + timeoutMs - performance.now()
  }

  #put(frame: Uint8Array, call: number | undefined): boolean {
    const current = this.#writable()
    if (current !== undefined && !this.#isHeld) return this.#write(current, frame, call)
    if (this.#waiting.length >= WAITING_COUNT_MAX || this.#waitingBytes + frame.length > WAITING_BYTES_MAX) return false
    this.#waiting.push({ frame, call })
    this.#waitingBytes += frame.length
    if (!this.#isOpening && !this.#isHeld) void this.#open()
    return true
  }

  #write(lane: Lane, frame: Uint8Array, id: number | undefined): boolean {
    if (!lane.frames.write(frame)) return false
    this.#usedMs = performance.now()
    this.#dependencies.counters.add('grid_sent_frames')
    this.#dependencies.counters.add('grid_sent_bytes', frame.length)
    const call = id === undefined ? undefined : this.#calls.get(id)
    if (call !== undefined) call.lane = lane
    return true
  }

  async #open(): Promise<void> {
    this.#isOpening = true
    try {
      const { stream, connection } = await this.#dependencies.open()
      const lane = this.#addLane(stream, connection, true)
      const current = this.#writable()
      // The peer may have opened a stream meanwhile. Both sides break the tie by the same rule.
      if (current === undefined || !this.#yieldsTo(lane, current)) this.#use(lane)
      else lane.frames.close()
    } catch (thrown) {
      if (this.#writable() === undefined) this.#failWaiting(asRoostError(thrown))
    } finally {
      this.#isOpening = false
    }
    this.#maybeIdle()
  }

  #addLane(stream: Stream, connection: Connection, isOurs: boolean): Lane {
    const onFrame = (frame: Uint8Array): void => {
      this.#usedMs = performance.now()
      this.#dependencies.onFrame(frame)
    }
    const frames = new FrameStream(stream, { onFrame, onEnd: (reason) => this.#ended(lane, reason) }, FRAME_LIMITS)
    const lane: Lane = { frames, connection, isOurs, openedMs: performance.now() }
    this.#lanes.add(lane)
    if (this.#lanes.size > STREAMS_COUNT_MAX) {
      const oldest = [...this.#lanes].find((other) => other !== this.#current && other !== lane)
      oldest?.frames.abort(new RoostError('BUSY', 'too many streams'))
    }
    return lane
  }

  #writable(): Lane | undefined {
    return this.#current?.frames.isOpen ? this.#current : undefined
  }

  /** Switches writes to `lane`. The previous lane is still read, and is closed gracefully if we opened it. */
  #use(lane: Lane): void {
    const previous = this.#writable()
    this.#current = lane
    for (const call of this.#calls.values()) {
      // The peer switches too and replies on the new lane, so these calls stay pending.
      const continues =
        call.lane === 'between' || (call.lane === previous && previous && this.#isSimultaneous(previous, lane))
      if (continues) call.lane = lane
      else if (call.lane === undefined) call.dequeuedMs = performance.now()
    }
    if (previous?.isOurs) previous.frames.close()
    if (!this.#isHeld) this.#sendWaiting(lane)
  }

  #sendWaiting(lane: Lane): void {
    const waiting = this.#waiting
    this.#waiting = []
    this.#waitingBytes = 0
    for (const { frame, call } of waiting) {
      if (this.#write(lane, frame, call)) continue
      if (call === undefined) this.#dependencies.counters.add('grid_dropped_messages')
      else this.#calls.get(call)?.settle({ error: this.#busy() })
    }
  }

  /**
   * Returns whether the peer's lane takes over: always if it is a replacement, and otherwise if the peer's id is
   * smaller.
   */
  #yieldsTo(lane: Lane, theirs: Lane): boolean {
    return !lane.isOurs || !this.#isSimultaneous(lane, theirs) || this.#peer < this.#dependencies.self
  }

  #isSimultaneous(one: Lane, other: Lane): boolean {
    return one.connection === other.connection || Math.abs(one.openedMs - other.openedMs) < SIMULTANEOUS_MS
  }

  #ended(lane: Lane, reason: RoostError | undefined): void {
    this.#lanes.delete(lane)
    if (this.#current === lane) this.#current = undefined
    if (reason !== undefined && UNREADABLE_CODES.includes(reason.code)) this.#dependencies.onUnreadable(reason)
    if (reason?.code === 'CALL_TIMEOUT') this.#dependencies.onStalled()
    const successor = reason === undefined ? (this.#writable() ?? (this.#isOpening ? 'between' : undefined)) : undefined
    for (const call of [...this.#calls.values()]) {
      if (call.lane !== lane) continue
      if (successor === undefined) call.settle({ error: this.#lost(reason) })
      else call.lane = successor
    }
    this.#maybeIdle()
  }

  #failWaiting(reason: RoostError): void {
    const waiting = this.#waiting
    this.#waiting = []
    this.#waitingBytes = 0
    for (const { call } of waiting) {
      if (call === undefined) this.#dependencies.counters.add('grid_dropped_messages')
      else this.#calls.get(call)?.settle({ error: reason })
    }
    for (const call of [...this.#calls.values()])
      if (call.lane === 'between') call.settle({ error: this.#lost(reason) })
  }

  #forget(id: number): void {
    const index = this.#waiting.findIndex((entry) => entry.call === id)
    if (index === -1) return
    this.#waitingBytes -= this.#waiting[index]!.frame.length
    this.#waiting.splice(index, 1)
  }

  #maybeIdle(): void {
    if (this.isIdle) this.#dependencies.onIdle()
  }

  get #name(): string {
    return this.#dependencies.peerName(this.#peer)
  }

  #lost(cause: RoostError | undefined): RoostError {
    return new RoostError('CONNECTION_LOST', `lost the connection to ${this.#name} before it replied`, {
      certain: false,
      ...(cause !== undefined && { cause }),
    })
  }

  #busy(): RoostError {
    this.#dependencies.counters.add('grid_busy_calls')
    return new RoostError('BUSY', `too many pending requests to ${this.#name}`)
  }

  #late(timeoutMs: number, wasSent: boolean): RoostError {
    return wasSent
      ? new RoostError('CALL_TIMEOUT', `${this.#name} did not answer within ${timeoutMs} ms`, { certain: false })
      : new RoostError('PEER_UNREACHABLE', `cannot reach ${this.#name} within ${timeoutMs} ms`)
  }
}

export function cancelled(peer: string): RoostError {
  return new RoostError('CANCELLED', `the call to ${peer} was cancelled`, { certain: false })
}
