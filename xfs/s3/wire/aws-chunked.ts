import { createHash, hash } from 'node:crypto'
import { S3Error } from './errors.ts'
import { splitAt } from './request.ts'
import type { ChunkVerifier } from './signature.ts'

const LINE_BYTES_MAX = 1_024
const TRAILER_LINES_MAX = 16
const TRAILER_SIGNATURE = 'x-amz-trailer-signature'

/**
 * Decodes the `aws-chunked` content encoding, and fills `trailers` at its end. A chunk is passed on before its
 * signature has been checked, so the caller must commit nothing until the stream has ended without an error.
 */
export async function* decodeChunks(
  source: AsyncIterable<Uint8Array>,
  trailers: Map<string, string>,
  verify: ChunkVerifier | undefined,
): AsyncGenerator<Uint8Array, void, void> {
  await using reader = new Reader(source)
  for (let sizeBytes = -1; sizeBytes !== 0;) {
    const [, size, signature = ''] =
      /^([0-9a-f]{1,12})(?:;chunk-signature=(\w+))?$/i.exec((await reader.line()) ?? '') ?? []
    if (size === undefined) throw malformed('expected the size of a chunk')
    sizeBytes = Number.parseInt(size, 16)
    const sha256 = verify && createHash('sha256')
    for (let left = sizeBytes; left > 0;) {
      const bytes = await reader.take(left)
      left -= bytes.length
      sha256?.update(bytes)
      yield bytes
    }
    if (verify && sha256) verify('PAYLOAD', sha256.digest('hex'), signature)
    if (sizeBytes > 0 && (await reader.line()) !== '') throw malformed('a chunk does not have its declared size')
  }
  for (let count = 0, line = await reader.line(); line !== undefined; line = await reader.line()) {
    if (++count > TRAILER_LINES_MAX) throw new S3Error('MalformedTrailerError', 'the trailer is too long')
    const [name, value] = splitAt(line, ':')
    if (line !== '') trailers.set(name.toLowerCase(), value.trim())
  }
  const signed = [...trailers].flatMap(([name, value]) => (name === TRAILER_SIGNATURE ? [] : `${name}:${value}\n`))
  if (signed.length > 0) verify?.('TRAILER', hash('sha256', signed.join('')), trailers.get(TRAILER_SIGNATURE) ?? '')
}

/** Reads lines and runs of bytes. It keeps no buffer of the source after asking for the next. */
class Reader {
  readonly #source: AsyncIterator<Uint8Array>
  #rest: Uint8Array = new Uint8Array()

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]()
  }

  /** Returns the next line without its line break, or undefined at the end. */
  async line(): Promise<string | undefined> {
    let line = ''
    while (!line.endsWith('\n') && (await this.#hasMore())) {
      const length = this.#rest.indexOf(0x0a) + 1 || this.#rest.length
      if (line.length + length > LINE_BYTES_MAX) throw malformed('a line is too long')
      line += String.fromCharCode(...(await this.take(length)))
    }
    return line === '' ? undefined : line.replace(/\r?\n$/, '')
  }

  /** Returns at least one byte. */
  async take(bytesMax: number): Promise<Uint8Array> {
    if (!(await this.#hasMore())) throw malformed('it ends within a chunk')
    const bytes = this.#rest.subarray(0, bytesMax)
    this.#rest = this.#rest.subarray(bytes.length)
    return bytes
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#source.return?.()
  }

  async #hasMore(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#source.next()
      if (next.done) return false
      this.#rest = next.value
    }
    return true
  }
}

function malformed(problem: string): S3Error {
  return new S3Error('IncompleteBody', `invalid aws-chunked body: ${problem}`)
}
