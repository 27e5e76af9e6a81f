import type { Stream } from '@libp2p/interface'
import { afterTurn, setBackgroundTimeout } from '../../../lib/common/index.ts'
import { RoostError } from '../../../overlay/index.ts'

/**
 * Length-prefixed frames on a libp2p stream: a 4-byte big-endian length, then the payload. Frames written in the same
 * event loop turn are sent together, which makes one long-lived stream per peer about 40 times faster than one stream
 * per request. Buffers are bounded in both directions.
 */

export interface FrameLimits {
  /** The maximum frame size. A larger frame aborts the stream, because the next frame boundary cannot be trusted. */
  readonly frameBytesMax: number
  /** The maximum number of bytes buffered for a slow reader. Above it, `write` returns false. */
  readonly writeBufferBytesMax: number
  /** How long the peer may leave buffered data unread before the stream is aborted with `CALL_TIMEOUT`. */
  readonly stalledMs?: number
}

export interface FrameHandlers {
  /** Receives each frame in order. The bytes are valid only during the call. */
  onFrame(frame: Uint8Array): void
  /** Called once, last, when the stream ends. `reason` is undefined after a graceful close. */
  onEnd(reason: RoostError | undefined): void
}

/** The batch size for writes to libp2p. The rest stays in this class's buffer, where it counts towards the limit. */
const CHUNK_BYTES_MAX = 65_536
/**
 * The default stall timeout. It outlasts a busy peer, and data queued for a suspended peer is useless by the time it
 * wakes.
 */
export const STALLED_MS = 30_000
/** How long a closing stream may take to flush. */
const CLOSE_MS = 5_000
const HEADER_BYTES = 4

export class FrameStream {
  readonly #stream: Stream
  readonly #handlers: FrameHandlers
  readonly #limits: FrameLimits
  readonly #reader: FrameReader
  #waiting: Uint8Array[] = []
  #waitingBytes = 0
  #flushIsDue = false
  #stallTimer: NodeJS.Timeout | undefined
  #state: 'open' | 'closing' | 'ended' = 'open'

  constructor(stream: Stream, handlers: FrameHandlers, limits: FrameLimits) {
    this.#stream = stream
    this.#handlers = handlers
    this.#limits = limits
    this.#reader = new FrameReader(limits.frameBytesMax)
    stream.addEventListener('message', (event) => this.#read(event.data.subarray()))
    stream.addEventListener('drain', () => {
      this.#clearStallTimer()
      this.#flushSoon()
    })
    stream.addEventListener('remoteCloseWrite', () => this.close())
    stream.addEventListener('close', (event) => this.#end(event.error === undefined ? undefined : lost(event.error)))
    // The peer may have closed its side while the protocol was being negotiated, before anything listened.
    if (stream.status !== 'open') queueMicrotask(() => this.#end(undefined))
    else if (stream.remoteWriteStatus === 'closed') queueMicrotask(() => this.close())
  }

  /** Whether frames can still be written. */
  get isOpen(): boolean {
    return this.#state === 'open'
  }

  get waitingBytes(): number {
    return this.#waitingBytes
  }

  /** Queues a frame. Returns false, dropping it, if it is too large, the buffer is full or the stream is closed. */
  write(frame: Uint8Array): boolean {
    if (this.#state !== 'open') return false
    const bytes = frame.length + HEADER_BYTES
    if (frame.length > this.#limits.frameBytesMax) return false
    if (this.#waitingBytes + bytes > this.#limits.writeBufferBytesMax) return false
    this.#waiting.push(frame)
    this.#waitingBytes += bytes
    this.#flushSoon()
    return true
  }

  /** Flushes and closes the write side. Reading continues until the peer closes too. */
  close(): void {
    if (this.#state !== 'open') return
    this.#state = 'closing'
    this.#flushSoon()
  }

  /** Aborts the stream in both directions. */
  abort(reason: RoostError): void {
    if (this.#state === 'ended') return
    this.#end(reason)
    this.#stream.abort(reason)
  }

  #read(chunk: Uint8Array): void {
    if (this.#state === 'ended') return
    try {
      this.#reader.push(chunk, (frame) => {
        if (this.#state !== 'ended') this.#handlers.onFrame(frame)
      })
    } catch (thrown) {
      this.abort(
        thrown instanceof RoostError ? thrown : new RoostError('INTERNAL', 'frame handler failed', { cause: thrown }),
      )
    }
  }

  /** Schedules a flush for the end of this event loop turn, so that its writes are sent together. */
  #flushSoon(): void {
    if (this.#flushIsDue || this.#state === 'ended') return
    this.#flushIsDue = true
    afterTurn(() => {
      this.#flushIsDue = false
      this.#flush()
    })
  }

  #flush(): void {
    if (this.#state === 'ended') return
    try {
      while (this.#waiting.length > 0 && !this.#stream.writableNeedsDrain) this.#stream.send(this.#takeChunk())
      if (this.#waiting.length > 0) this.#expectDrain()
    } catch (thrown) {
      this.abort(lost(thrown))
      return
    }
    if (this.#state === 'closing' && this.#waiting.length === 0) void this.#closeStream()
  }

  #expectDrain(): void {
    const { stalledMs = STALLED_MS } = this.#limits
    this.#stallTimer ??= setBackgroundTimeout(
      () => this.abort(new RoostError('CALL_TIMEOUT', `the peer read nothing for ${stalledMs} ms`)),
      stalledMs,
    )
  }

  #clearStallTimer(): void {
    clearTimeout(this.#stallTimer)
    this.#stallTimer = undefined
  }

  #takeChunk(): Uint8Array {
    let count = 0
    let bytes = 0
    while (count < this.#waiting.length) {
      const next = this.#waiting[count]!.length + HEADER_BYTES
      if (count > 0 && bytes + next > CHUNK_BYTES_MAX) break
      bytes += next
      count++
    }
    const chunk = new Uint8Array(bytes)
    let offset = 0
    for (let index = 0; index < count; index++) {
      const frame = this.#waiting[index]!
      writeLength(chunk, offset, frame.length)
      chunk.set(frame, offset + HEADER_BYTES)
      offset += frame.length + HEADER_BYTES
    }
    this.#waiting = count === this.#waiting.length ? [] : this.#waiting.slice(count)
    this.#waitingBytes -= bytes
    return chunk
  }

  async #closeStream(): Promise<void> {
    try {
      await this.#stream.close({ signal: AbortSignal.timeout(CLOSE_MS) })
    } catch (thrown) {
      this.abort(lost(thrown))
    }
  }

  #end(reason: RoostError | undefined): void {
    if (this.#state === 'ended') return
    this.#state = 'ended'
    this.#clearStallTimer()
    this.#waiting = []
    this.#waitingBytes = 0
    this.#handlers.onEnd(reason)
  }
}

/** Reassembles frames from arbitrary chunks. Memory grows with the bytes received, not with the declared length. */
export class FrameReader {
  readonly #frameBytesMax: number
  readonly #header = new Uint8Array(HEADER_BYTES)
  #headerFilled = 0
  #body = EMPTY
  #bodyFilled = 0

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax
  }

  /**
   * Consumes a chunk and emits each completed frame. Throws `MESSAGE_TOO_LARGE` for an oversized frame, after which the
   * reader is unusable.
   */
  push(chunk: Uint8Array, onFrame: (frame: Uint8Array) => void): void {
    let offset = 0
    while (offset < chunk.length) {
      if (this.#headerFilled < HEADER_BYTES) {
        this.#header[this.#headerFilled++] = chunk[offset++]!
        if (this.#headerFilled < HEADER_BYTES) continue
        this.#checkLength()
      }
      const missing = readLength(this.#header) - this.#bodyFilled
      const part = chunk.subarray(offset, offset + missing)
      offset += part.length
      if (part.length < missing) {
        this.#keep(part)
        return
      }
      this.#headerFilled = 0
      if (this.#bodyFilled === 0) {
        onFrame(part)
        continue
      }
      this.#keep(part)
      const frame = this.#body.subarray(0, this.#bodyFilled)
      this.#body = EMPTY
      this.#bodyFilled = 0
      onFrame(frame)
    }
  }

  #checkLength(): void {
    const length = readLength(this.#header)
    if (length > this.#frameBytesMax)
      throw new RoostError('MESSAGE_TOO_LARGE', `frame of ${length} bytes exceeds the limit of ${this.#frameBytesMax}`)
    if (length === 0) throw new RoostError('MESSAGE_MALFORMED', 'empty frame')
  }

  #keep(part: Uint8Array): void {
    const needed = this.#bodyFilled + part.length
    if (needed > this.#body.length) {
      const grown = new Uint8Array(Math.min(readLength(this.#header), Math.max(needed, this.#body.length * 2)))
      grown.set(this.#body.subarray(0, this.#bodyFilled))
      this.#body = grown
    }
    this.#body.set(part, this.#bodyFilled)
    this.#bodyFilled = needed
  }
}

const EMPTY = new Uint8Array(0)

function readLength(header: Uint8Array): number {
  return ((header[0]! << 24) | (header[1]! << 16) | (header[2]! << 8) | header[3]!) >>> 0
}

function writeLength(target: Uint8Array, offset: number, length: number): void {
  target[offset] = length >>> 24
  target[offset + 1] = length >>> 16
  target[offset + 2] = length >>> 8
  target[offset + 3] = length
}

function lost(cause: unknown): RoostError {
  return new RoostError('CONNECTION_LOST', 'the stream closed unexpectedly', {
    certain: false,
    ...(cause !== undefined && { cause }),
  })
}
