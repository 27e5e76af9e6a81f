import type { Stream } from '@libp2p/interface'
import { countBufferGarbage } from '../../../lib/common/index.ts'
import type { DirectConnection, LinkMeter } from '../../../overlay/contract/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import { StreamSocket } from './stream-socket.ts'

/**
 * A socket that starts on a libp2p stream, and moves to a direct connection once it turns out to carry bulk data. The
 * data keeps flowing while that connection is set up, so no request waits for it, and nothing changes if it fails.
 *
 * Each end starts the connection with the number of bytes that it has written to the stream, and then writes only to
 * the connection. The other reads the stream up to that number first. The accepting end goes first, so the dialer never
 * writes to a connection that is refused. The stream stays open, and its abort ends the socket as before.
 *
 * After the move, a lost connection looks like the end of the data. HTTP's framing tells them apart.
 */

/**
 * A socket moves once it carries this much in this time. That is more than a stalled stream holds, so a reader that
 * takes nothing causes no move. On slower links, libp2p's cost is negligible.
 */
export const BULK_BYTES = 4 * 1024 ** 2
const BULK_MS = 2_000
const OFFSET_BYTES = 8
/** TLS delivers records of at most 16 KiB. They are joined, because HTTP and web streams have a cost for each piece. */
const RECORD_BYTES = 16_384
const SLAB_BYTES = 512 * 1024
/** How long data waits for the rest of a write, which is sure to follow unless the write ends with a full record. */
const GATHER_MS = 5
/** How long a closed socket's connection may take to send the rest. */
const LINGER_MS = 5_000

type Done = (error?: Error | null) => void

export interface BulkRoute {
  /** Opens a connection that the peer passes to `acceptDirect`. Resolves to undefined if this end cannot. */
  readonly open: () => Promise<DirectConnection | undefined>
  readonly meter: () => LinkMeter
}

export class BulkSocket extends StreamSocket {
  readonly #route: BulkRoute
  #recent = { bytes: 0, sinceMs: -Infinity }
  #hasAsked = false
  #direct: DirectConnection | undefined
  readonly #directEnded = Promise.withResolvers<void>()
  #isWritingDirect = false
  #blockedSinceMs: number | undefined
  /** The bytes that went through the stream. */
  #streamWrittenBytes = 0
  #streamReadBytes = 0
  /** The peer's count of what it wrote to the stream, as far as it has arrived. */
  #offset = Buffer.alloc(0)
  /** What came through the connection and has not been pushed. The open slab follows the pieces, and null is the end. */
  readonly #pieces: (Uint8Array | null)[] = []
  #slab: Buffer = Buffer.alloc(0)
  #slabBytes = 0
  #isDeliveryDue = false
  #gathering: NodeJS.Timeout | undefined

  constructor(stream: Stream, peer: PeerId, route: BulkRoute) {
    super(stream, peer)
    this.#route = route
  }

  /** Moves to a connection that the peer has opened. */
  acceptDirect(direct: DirectConnection): void {
    if (this.#attach(direct)) this.#writeDirect(direct)
  }

  /** Takes what the stream delivers. */
  override push(chunk: Uint8Array | null): boolean {
    if (chunk === null) return this.#offset.length === 0 && super.push(null)
    this.#streamReadBytes += chunk.length
    this.#count(chunk.length)
    const hasRoom = super.push(chunk)
    if (this.#direct) this.#deliverSoon()
    return hasRoom
  }

  override read(size?: number): ReturnType<StreamSocket['read']> {
    if (this.#direct) process.nextTick(() => this.#resumeIfRoom())
    return super.read(size)
  }

  override _write(chunk: Uint8Array, encoding: string, done: Done): void {
    if (this.#isWritingDirect) return this.#send([chunk], done)
    this.#streamWrittenBytes += chunk.length
    this.#count(chunk.length)
    super._write(chunk, encoding, done)
  }

  override _writev(corked: readonly { readonly chunk: Uint8Array }[], done: Done): void {
    if (!this.#isWritingDirect) return super._writev(corked, done)
    this.#send(
      corked.map(({ chunk }) => chunk),
      done,
    )
  }

  override _final(done: Done): void {
    if (!this.#isWritingDirect) return super._final(done)
    this.#direct?.end()
    done()
  }

  override _destroy(error: Error | null, done: Done): void {
    const direct = this.#direct
    if (!direct || error) {
      direct?.close()
      return super._destroy(error, done)
    }
    direct.end()
    setTimeout(() => direct.close(), LINGER_MS).unref()
    // The end of the stream must not overtake the connection's first bytes.
    void this.#directEnded.promise.then(() => super._destroy(null, () => {}))
    done()
  }

  override get stalledMs(): number {
    return this.#blockedSinceMs === undefined ? super.stalledMs : performance.now() - this.#blockedSinceMs
  }

  #count(bytes: number): void {
    if (this.#hasAsked) return
    const nowMs = performance.now()
    if (nowMs - this.#recent.sinceMs > BULK_MS) this.#recent = { bytes: 0, sinceMs: nowMs }
    this.#recent.bytes += bytes
    if (this.#recent.bytes < BULK_BYTES) return
    this.#hasAsked = true
    void this.#route.open().then((direct) => direct && this.#attach(direct))
  }

  #attach(direct: DirectConnection): boolean {
    if (this.#direct || this.destroyed || this.writableEnded) {
      direct.close()
      return false
    }
    this.#direct = direct
    this.#hasAsked = true
    const meter = this.#route.meter()
    direct.read({
      take: (bytes) => {
        // A full record shows that the peer has written more.
        meter(bytes.length, bytes.length === RECORD_BYTES)
        return this.#take(direct, bytes)
      },
      end: () => this.#endDirect(),
    })
    return true
  }

  #writeDirect(direct: DirectConnection): void {
    const offset = Buffer.alloc(OFFSET_BYTES)
    offset.writeBigUInt64BE(BigInt(this.#streamWrittenBytes))
    direct.write(offset)
    this.#isWritingDirect = true
    if (this.writableEnded && this.writableLength === 0) direct.end()
  }

  #send(chunks: readonly Uint8Array[], done: Done): void {
    this.#blockedSinceMs = performance.now()
    const onSent: Done = (error) => {
      this.#blockedSinceMs = undefined
      done(error)
    }
    for (const [at, chunk] of chunks.entries()) {
      countBufferGarbage(chunk.length)
      this.#direct?.write(chunk, at === chunks.length - 1 ? onSent : undefined)
    }
  }

  #take(direct: DirectConnection, bytes: Uint8Array): boolean {
    const start = OFFSET_BYTES - this.#offset.length
    if (start > 0) this.#offset = Buffer.concat([this.#offset, bytes.subarray(0, start)])
    if (!this.#isWritingDirect) this.#writeDirect(direct)
    const data = bytes.subarray(start)
    if (this.#slabBytes + data.length > this.#slab.length) {
      this.#closePiece()
      this.#slab = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, data.length))
      countBufferGarbage(this.#slab.length)
    }
    this.#slab.set(data, this.#slabBytes)
    this.#slabBytes += data.length
    if (bytes.length < RECORD_BYTES || this.#pieces.length > 0) this.#deliverSoon()
    else this.#gathering ??= setTimeout(() => this.#deliverSoon(), GATHER_MS)
    return this.#hasRoom
  }

  /** Moves the filled part of the slab to the pieces. */
  #closePiece(): void {
    if (this.#slabBytes === 0) return
    this.#pieces.push(this.#slab.subarray(0, this.#slabBytes))
    // The reader may free a piece that is a whole slab.
    this.#slab = this.#slabBytes < this.#slab.length ? this.#slab.subarray(this.#slabBytes) : Buffer.alloc(0)
    this.#slabBytes = 0
  }

  #endDirect(): void {
    this.#directEnded.resolve()
    // The peer has refused the connection, and both ends stay on the stream.
    if (!this.#isWritingDirect) return void (this.#direct = undefined)
    if (this.#offset.length < OFFSET_BYTES) return void this.destroy(new Error('the direct connection was lost'))
    this.#closePiece()
    this.#pieces.push(null)
    this.#deliverSoon()
  }

  /** Delivers after the event loop has read all that the kernel has. */
  #deliverSoon(): void {
    clearTimeout(this.#gathering)
    this.#gathering = undefined
    if (this.#isDeliveryDue) return
    this.#isDeliveryDue = true
    setImmediate(() => {
      this.#isDeliveryDue = false
      if (!this.#isStreamRead || this.destroyed) return
      this.#closePiece()
      for (const piece of this.#pieces.splice(0)) super.push(piece)
      this.#resumeIfRoom()
    })
  }

  #resumeIfRoom(): void {
    if (this.#hasRoom) this.#direct?.resume()
  }

  get #isStreamRead(): boolean {
    return this.#offset.length === OFFSET_BYTES && this.#streamReadBytes >= this.#offset.readBigUInt64BE()
  }

  get #hasRoom(): boolean {
    const waitingBytes = this.#pieces.reduce((sum, piece) => sum + (piece?.length ?? 0), this.#slabBytes)
    return waitingBytes + this.readableLength < 2 * SLAB_BYTES
  }
}
