import { Duplex } from 'node:stream'
import type { Stream } from '@libp2p/interface'
import { countBufferGarbage } from '../../../lib/common/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import type { RelayLimits } from '../base/index.ts'

/**
 * Adapts a libp2p stream to the socket interface of node:http and undici, with backpressure in both directions.
 * HTTP, tunnels, forwarding and the relay all use it.
 */

/** How long to wait for the peer to close its side after we close ours. */
const LINGER_MS = 5_000
/** The largest single write to the stream, which may buffer this much beyond its window. */
const SLICE_BYTES_MAX = 262_144

export interface StreamSocketOptions {
  /** The timeout for flushing writes after `end()`. `Infinity` waits for as long as the peer takes to read them. */
  readonly endMs?: number
  /** The high-water mark in each direction. Default: Node's. */
  readonly bufferBytes?: number
}

export class StreamSocket extends Duplex {
  /** The authenticated remote peer. */
  readonly peer: PeerId
  readonly remoteAddress: string
  readonly #stream: Stream
  readonly #endMs: number
  #hasRemoteEnded: boolean
  #fullSinceMs: number | undefined
  /** The bytes left until the limit, and what happens then. */
  #budget: { leftBytes: number; readonly onSpent: () => void } | undefined
  #idleMs = 0
  #idleTimer: NodeJS.Timeout | undefined

  constructor(stream: Stream, peer: PeerId, { endMs = LINGER_MS, bufferBytes }: StreamSocketOptions = {}) {
    super({ allowHalfOpen: true, ...(bufferBytes !== undefined && { highWaterMark: bufferBytes }) })
    this.#endMs = endMs
    this.peer = peer
    this.remoteAddress = peer
    this.#stream = stream
    this.#hasRemoteEnded =
      stream.remoteWriteStatus === 'closed' && stream.status !== 'reset' && stream.status !== 'aborted'
    stream.addEventListener('message', (event) => {
      this.#touch()
      this.#spend(event.data.byteLength)
      if (this.destroyed) return
      this.push(event.data.subarray())
      if (this.#isReadBufferFull && stream.readStatus === 'readable') stream.pause()
    })
    // A lost connection also emits 'end'. The data is complete only if the peer closed its side.
    stream.addEventListener('remoteCloseWrite', () => (this.#hasRemoteEnded = true))
    stream.addEventListener('end', () => void (this.#hasRemoteEnded && this.push(null)))
    stream.addEventListener('close', (event) => this.#closed(event.error))
    if (stream.status !== 'open') queueMicrotask(() => this.#closed(undefined))
  }

  override _read(): void {}

  /**
   * Reads, and checks for room once the reader has finished. `_read` would be too early: undici takes the whole buffer
   * and puts back what it cannot use, so each of its reads would let in another window.
   */
  override read(size?: number): ReturnType<Duplex['read']> {
    if (this.#stream.readStatus === 'paused') process.nextTick(() => this.#resumeIfRoom())
    return super.read(size)
  }

  override _write(chunk: Uint8Array, _encoding: string, done: (error?: Error | null) => void): void {
    this.#touch()
    this.#spend(chunk.length)
    this.#send(chunk, 0, done)
  }

  /** Sends buffered chunks as one message, because encryption has a per-message cost. */
  override _writev(corked: readonly { readonly chunk: Uint8Array }[], done: (error?: Error | null) => void): void {
    this._write(Buffer.concat(corked.map(({ chunk }) => chunk)), '', done)
  }

  override _final(done: (error?: Error | null) => void): void {
    const limit = this.#endMs === Infinity ? {} : { signal: AbortSignal.timeout(this.#endMs) }
    this.#stream.close(limit).then(() => done(), done)
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    clearTimeout(this.#idleTimer)
    if (error === null) {
      void this.#linger()
      return done()
    }
    this.#stream.abort(error)
    // undici's fetch misses an error that arrives in the same tick as the headers, and then waits for the body forever.
    setImmediate(done, error)
  }

  /** How long writes have been blocked on the peer, or 0 if they are not. */
  get stalledMs(): number {
    return this.#fullSinceMs === undefined ? 0 : performance.now() - this.#fullSinceMs
  }

  /** Calls `onReached` once the socket has carried that many bytes or been open that long. Default: it is aborted. */
  limit(
    { connectionBytesMax, connectionMsMax }: Omit<RelayLimits, 'reservationsMax'>,
    onReached: () => void = () => this.destroy(new Error('the connection has reached the relay limit')),
  ): this {
    const onSpent = (): void => {
      clearTimeout(timer)
      this.#budget = undefined
      onReached()
    }
    const timer = setTimeout(onSpent, connectionMsMax).unref()
    this.#budget = { leftBytes: connectionBytesMax, onSpent }
    return this.once('close', () => clearTimeout(timer))
  }

  // The remaining public methods are the parts of net.Socket, beyond Duplex, that node:http and undici use.

  setTimeout(timeoutMs: number, listener?: () => void): this {
    if (listener !== undefined) this.once('timeout', listener)
    this.#idleMs = timeoutMs
    this.#touch()
    return this
  }

  get timeout(): number {
    return this.#idleMs
  }

  destroySoon(): void {
    if (this.writable) this.end()
    if (this.writableFinished) this.destroy()
    else this.once('finish', () => this.destroy())
  }

  setNoDelay(): this {
    return this
  }

  setKeepAlive(): this {
    return this
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }

  address(): object {
    return {}
  }

  get #isReadBufferFull(): boolean {
    return this.readableLength >= this.readableHighWaterMark
  }

  #resumeIfRoom(): void {
    if (this.#isReadBufferFull || this.#stream.readStatus !== 'paused') return
    try {
      this.#stream.resume()
    } catch (thrown) {
      // The window update failed. That does not matter if all data has arrived.
      if (!this.#hasRemoteEnded) this.destroy(asError(thrown))
    }
  }

  #spend(bytes: number): void {
    countBufferGarbage(bytes)
    if (this.#budget === undefined) return
    this.#budget.leftBytes -= bytes
    if (this.#budget.leftBytes < 0) this.#budget.onSpent()
  }

  /** Sends data in slices and waits for drain between them, because the stream buffers whatever it is given. */
  #send(chunk: Uint8Array, from: number, done: (error?: Error | null) => void): void {
    try {
      for (let offset = from; offset < chunk.length; offset += SLICE_BYTES_MAX) {
        if (this.#stream.send(chunk.subarray(offset, offset + SLICE_BYTES_MAX))) continue
        this.#afterDrain((error) => (error ? done(error) : this.#send(chunk, offset + SLICE_BYTES_MAX, done)))
        return
      }
      done()
    } catch (thrown) {
      done(asError(thrown))
    }
  }

  /** Calls `done` when the stream has drained or closed. */
  #afterDrain(done: (error?: Error) => void): void {
    const { promise, resolve } = Promise.withResolvers<Error | undefined>()
    this.#fullSinceMs = performance.now()
    // After 'drain' the stream flushes its buffer in a microtask, and may fill up again.
    const onDrain = (): void => void setImmediate(() => this.#stream.writableNeedsDrain || resolve(undefined))
    const onClose = (): void => resolve(new Error('the stream closed before all data was sent'))
    this.#stream.addEventListener('drain', onDrain)
    this.#stream.addEventListener('close', onClose)
    void promise.then((error) => {
      this.#fullSinceMs = undefined
      this.#stream.removeEventListener('drain', onDrain)
      this.#stream.removeEventListener('close', onClose)
      done(error)
    })
  }

  #closed(error: Error | undefined): void {
    if (error !== undefined) this.destroy(error)
    else if (!this.#hasRemoteEnded) this.destroy(new Error('the connection was lost'))
    // Received data may still be buffered for the reader. EOF is delivered after it.
    else if (this.#stream.readBufferLength === 0 && !this.readableEnded && !this.destroyed) this.push(null)
  }

  #touch(): void {
    clearTimeout(this.#idleTimer)
    if (this.#idleMs > 0 && !this.destroyed)
      this.#idleTimer = setTimeout(() => this.emit('timeout'), this.#idleMs).unref()
  }

  /**
   * Closes our side gracefully so that pending writes arrive, and aborts if the peer does not close its side in time.
   */
  async #linger(): Promise<void> {
    const stream = this.#stream
    if (stream.status !== 'open' && stream.status !== 'closing') return
    const abortConnection = setTimeout(
      () => stream.abort(new Error('the peer did not close the stream')),
      LINGER_MS,
    ).unref()
    stream.addEventListener('close', () => clearTimeout(abortConnection))
    try {
      // There is no reader any more, so a paused stream would never reach its end.
      if (stream.readStatus === 'paused') stream.resume()
      await stream.close({ signal: AbortSignal.timeout(LINGER_MS) })
    } catch (thrown) {
      stream.abort(asError(thrown))
    }
  }
}

function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown))
}
