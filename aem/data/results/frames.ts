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

/** Returns the reason of an error from `unreadableFile`, and undefined for any other. */
export function whyUnreadable(thrown: unknown): string | undefined {
  return asRoostError(thrown).data?.['unreadable'] as string | undefined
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
  return encodeFiles(files, read, whyUnreadable)
}

/** The files of one request, which must be read in order, each to its end. */
export interface FileReader {
  /** Yields the next file. After any error but `unreadableFile`, such as more than `bytesMax`, no file follows. */
  file(bytesMax: number): AsyncIterable<Uint8Array>
  close(): Promise<void>
}

/** Yields the only file of a request, and closes the reader. */
export async function* singleFile(reader: FileReader, bytesMax: number): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* reader.file(bytesMax)
  } finally {
    await reader.close()
  }
}

/** Decodes an untrusted stream of frames, holding one chunk at a time. */
export class FileDecoder implements FileReader {
  readonly #chunks: AsyncIterator<Uint8Array>
  #rest: Uint8Array = new Uint8Array()

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]()
  }

  async *file(bytesMax: number): AsyncGenerator<Uint8Array, void, void> {
    for (let left = bytesMax; ;) {
      const header = await this.#read(HEADER_BYTES)
      const [type, length] = [header[0], header.readUInt32BE(1)]
      if (type === END && length === 0) return
      if (type === FAILED && length <= MESSAGE_BYTES_MAX) throw unreadableFile(String(await this.#read(length)))
      if (type !== DATA || length > left)
        throw new RoostError('MESSAGE_MALFORMED', 'the node sent data that does not match its file list')
      for (const end = left - length; left > end;) {
        while (this.#rest.length === 0) await this.#fill()
        const data = this.#take(left - end)
        left -= data.length
        yield data
      }
    }
  }

  async close(): Promise<void> {
    await this.#chunks.return?.()
  }

  async #read(length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafe(length)
    for (let at = 0; at < length;) {
      if (this.#rest.length === 0) await this.#fill()
      const part = this.#take(length - at)
      bytes.set(part, at)
      at += part.length
    }
    return bytes
  }

  #take(lengthMax: number): Uint8Array {
    const part = this.#rest.subarray(0, lengthMax)
    this.#rest = this.#rest.subarray(part.length)
    return part
  }

  async #fill(): Promise<void> {
    const { done, value } = await this.#chunks.next()
    if (done) throw new RoostError('CONNECTION_LOST', 'the connection closed before all files had arrived')
    this.#rest = value
  }
}
