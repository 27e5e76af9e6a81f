import { RoostError, type ErrorCode } from '../../../overlay/index.ts'

/** Reads exact numbers of bytes from a stream, and throws if it ends too early. */
export class ByteReader {
  readonly #chunks: AsyncIterator<Buffer>
  readonly #what: string
  readonly #code: ErrorCode | undefined
  #buffered: Buffer = Buffer.alloc(0)
  #position = 0

  /** `what` names the data in the error, which is a `RoostError` if it has a `code`. */
  constructor(source: AsyncIterable<Buffer>, what: string, code?: ErrorCode) {
    this.#chunks = source[Symbol.asyncIterator]()
    this.#what = what
    this.#code = code
  }

  /** The number of bytes consumed so far. */
  get position(): number {
    return this.#position
  }

  async hasMore(): Promise<boolean> {
    return (await this.peek(1)).length > 0
  }

  /** Returns the next bytes without consuming them. Returns fewer at the end of the stream. */
  async peek(count: number): Promise<Buffer> {
    while (this.#buffered.length < count) {
      const next = await this.#chunks.next()
      if (next.done) break
      this.#buffered = this.#buffered.length === 0 ? next.value : Buffer.concat([this.#buffered, next.value])
    }
    return this.#buffered.subarray(0, count)
  }

  async read(count: number): Promise<Buffer> {
    return collect(this.stream(count))
  }

  async skip(count: number): Promise<void> {
    for await (const _part of this.stream(count));
  }

  /** Yields the next `count` bytes in parts. `Infinity` stands for all that is left. */
  async *stream(count: number): AsyncGenerator<Buffer, void, void> {
    for (let remaining = count; remaining > 0;) {
      if (!(await this.hasMore())) {
        if (count === Infinity) return
        const message = `unexpected end of ${this.#what}`
        throw this.#code ? new RoostError(this.#code, message) : new Error(message)
      }
      const part = this.#buffered.subarray(0, remaining)
      this.#buffered = this.#buffered.subarray(part.length)
      this.#position += part.length
      remaining -= part.length
      yield part
    }
  }
}

/** Reads a whole stream into one buffer. */
export async function collect(source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<Buffer<ArrayBuffer>> {
  const parts: Uint8Array[] = []
  for await (const part of source) parts.push(part)
  return Buffer.concat(parts)
}
