import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { TimeSlice } from '../folders/index.ts'
import { CHUNK_BYTES } from './file-io.ts'

/**
 * Many files in one stream, in the order in which they were requested. A frame is a type byte, a 32-bit big-endian
 * length and a payload. Each file is any number of DATA frames and then END, or FAILED with a message. tar would need
 * each size in advance, which a running unit can change.
 */
const [DATA, END, FAILED] = [0, 1, 2]
const HEADER_BYTES = 5
const MESSAGE_BYTES_MAX = 16 * 1024

/** Returns the failure of one file, after which a stream continues with the next. */
export function unreadableFile(reason: string): RoostError {
  return new RoostError('RESULTS_UNAVAILABLE', `cannot read the file: ${reason}`, { data: { unreadable: reason } })
}

/**
 * Encodes files as frames. Small files share a chunk, and an unreadable file does not affect the others. A `Reference`
 * stands for that many bytes of a file, and is passed on in their place. An error for which `reasonOf` returns
 * undefined breaks the stream.
 */
export async function* encodeFiles<File, Reference extends { readonly length: number } = never>(
  files: Iterable<File>,
  read: (file: File) => AsyncIterable<Uint8Array | NoInfer<Reference>>,
  reasonOf = (thrown: unknown): string | undefined => (thrown as Error).message,
): AsyncGenerator<Uint8Array | Reference, void, void> {
  const slice = new TimeSlice()
  const pending: Uint8Array[] = []
  let pendingBytes = 0
  const add = (type: number, payload: Uint8Array | Reference): void => {
    const header = Buffer.allocUnsafe(HEADER_BYTES)
    header.writeUInt32BE(payload.length, header.writeUInt8(type))
    pending.push(header)
    if (payload instanceof Uint8Array) pending.push(payload)
    pendingBytes += HEADER_BYTES + payload.length
  }
  for (const file of files) {
    try {
      for await (const chunk of read(file)) {
        add(DATA, chunk)
        const isData = chunk instanceof Uint8Array
        if (isData && pendingBytes < CHUNK_BYTES) continue
        pendingBytes = 0
        yield Buffer.concat(pending.splice(0))
        if (!isData) yield chunk
      }
      add(END, new Uint8Array())
    } catch (thrown) {
      const reason = reasonOf(thrown)
      if (reason === undefined) {
        yield Buffer.concat(pending)
        throw thrown
      }
      add(FAILED, Buffer.from(reason).subarray(0, MESSAGE_BYTES_MAX))
    }
    if (slice.isOver) await slice.next()
  }
  yield Buffer.concat(pending)
}

/** Encodes files that come from other streams. If one of those breaks, so does this, and its reader can ask again. */
export function relayFiles<File>(
  files: Iterable<File>,
  read: (file: File) => AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, void> {
  return encodeFiles(files, read, (thrown) => asRoostError(thrown).data?.['unreadable'] as string | undefined)
}

/** Decodes an untrusted stream of frames, holding one chunk at a time. */
export class FileDecoder {
  readonly #chunks: AsyncIterator<Uint8Array>
  #rest: Uint8Array = new Uint8Array()

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]()
  }

  /**
   * Passes the next file to `write`. Returns the sender's message if it could not read the file. Throws if the stream
   * is broken or the file exceeds `bytesMax`.
   */
  async next(bytesMax: number, write: (chunk: Uint8Array) => void): Promise<string | undefined> {
    for (let left = bytesMax; ;) {
      const length = await this.#nextFrame(left)
      if (typeof length !== 'number') return length
      left -= length
      await this.#copy(length, write)
    }
  }

  /** Yields the next file. Throws `RESULTS_UNAVAILABLE` if the sender could not read it. */
  async *file(bytesMax: number): AsyncGenerator<Uint8Array, void, void> {
    for (let left = bytesMax; ;) {
      const frame = await this.#nextFrame(left)
      if (frame === undefined) return
      if (typeof frame === 'string') throw unreadableFile(frame)
      left -= frame
      for (let at = 0; at < frame; at += CHUNK_BYTES) yield await this.#take(Math.min(CHUNK_BYTES, frame - at))
    }
  }

  /** Yields the only file in the stream, and closes it. */
  async *single(bytesMax: number): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* this.file(bytesMax)
    } finally {
      await this.close()
    }
  }

  async close(): Promise<void> {
    await this.#chunks.return?.()
  }

  /** Returns the length of the data that follows, the sender's error message, or undefined at the end of a file. */
  async #nextFrame(bytesMax: number): Promise<number | string | undefined> {
    const header = await this.#take(HEADER_BYTES)
    const [type, length] = [header[0], header.readUInt32BE(1)]
    if (type === END && length === 0) return undefined
    if (type === FAILED && length <= MESSAGE_BYTES_MAX) return (await this.#take(length)).toString()
    if (type !== DATA || length > bytesMax)
      throw new RoostError('MESSAGE_MALFORMED', 'the node sent data that does not match its file list')
    return length
  }

  async #take(length: number): Promise<Buffer> {
    const parts: Uint8Array[] = []
    await this.#copy(length, (chunk) => parts.push(chunk))
    const [first] = parts
    return first?.length === length ? Buffer.from(first.buffer, first.byteOffset, length) : Buffer.concat(parts)
  }

  async #copy(length: number, write: (chunk: Uint8Array) => void): Promise<void> {
    for (let left = length; left > 0;) {
      if (this.#rest.length === 0) {
        const { done, value } = await this.#chunks.next()
        if (done) throw new RoostError('CONNECTION_LOST', 'the connection closed before all files had arrived')
        this.#rest = value
      }
      const part = this.#rest.subarray(0, left)
      this.#rest = this.#rest.subarray(part.length)
      left -= part.length
      write(part)
    }
  }
}
