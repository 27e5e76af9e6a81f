import { createHash } from 'node:crypto'
import { decodeChunks } from './aws-chunked.ts'
import { algorithmNamed, createHasher, type Algorithm, type Checksum } from './checksums.ts'
import { S3Error } from './errors.ts'
import { parseInteger } from './request.ts'
import type { ChunkVerifier } from './signature.ts'

const CHECKSUM_HEADER = /^x-amz-checksum-(?!algorithm$|mode$|type$)(.*)/i
const PAYLOAD = /^([0-9a-f]{64})$|^UNSIGNED-PAYLOAD$|^STREAMING-(?:UNSIGNED|AWS4-HMAC-SHA256)-PAYLOAD(?:-TRAILER)?$/
/** The limit on an XML body. It allows for 10,000 parts with checksums. */
const XML_BYTES_MAX = 4 * 1_048_576

/** A request body that is decoded, hashed and checked against its headers as it streams. */
export class Body {
  /** The decoded size, if the request declares it. */
  readonly sizeBytes: number | undefined
  /** The algorithm of the checksum that the request has in a header or announces for its trailer. */
  readonly algorithm: Algorithm | undefined
  /** The MD5 digest in hexadecimal. This and `checksum` are set once the body has been read. */
  md5 = ''
  checksum: Checksum | undefined
  readonly #source: AsyncIterable<Uint8Array>
  readonly #headers: ReadonlyMap<string, string>
  readonly #trailers = new Map<string, string>()
  readonly #sha256: string | undefined

  constructor(
    source: AsyncIterable<Uint8Array>,
    headers: ReadonlyMap<string, string> = new Map(),
    verify?: ChunkVerifier,
  ) {
    const [payload, sha256] = PAYLOAD.exec(headers.get('x-amz-content-sha256') ?? 'UNSIGNED-PAYLOAD') ?? []
    if (payload === undefined) throw new S3Error('InvalidArgument', 'invalid or unsupported x-amz-content-sha256')
    const md5 = headers.get('content-md5')
    if (md5 !== undefined && !/^[A-Za-z0-9+/]{22}==$/.test(md5))
      throw new S3Error('InvalidDigest', 'Content-MD5 must be an MD5 digest in base64')
    const isChunked = payload.startsWith('STREAMING-')
    // Chunks that are not declared as such then have the wrong size, and are not stored with their framing.
    const length =
      headers.get('x-amz-decoded-content-length') ?? (isChunked ? undefined : headers.get('content-length'))
    const names = [...headers.keys(), headers.get('x-amz-trailer') ?? '']
    const algorithms = names.flatMap((name) => CHECKSUM_HEADER.exec(name)?.[1] ?? []).map(algorithmNamed)
    if (algorithms.length > 1) throw new S3Error('InvalidRequest', 'a request can have only one x-amz-checksum header')
    this.algorithm = algorithms[0]
    this.sizeBytes = length === undefined ? undefined : parseInteger(length, 'the content length')
    this.#source = isChunked
      ? decodeChunks(source, this.#trailers, payload.includes('HMAC') ? verify : undefined)
      : source
    this.#headers = headers
    this.#sha256 = sha256
  }

  /**
   * Yields the data; each buffer is valid until the next is requested. Throws at the end if the size or a digest is
   * wrong. `algorithm` selects the checksum to calculate, and null none.
   */
  async *read(algorithm: Algorithm | null = this.algorithm ?? null): AsyncGenerator<Uint8Array, void, void> {
    const md5 = createHash('md5')
    const sha256 = this.#sha256 === undefined ? undefined : createHash('sha256')
    const hasher = algorithm && createHasher(algorithm)
    let sizeBytes = 0
    for await (const bytes of this.#source) {
      sizeBytes += bytes.length
      if (sizeBytes > (this.sizeBytes ?? Infinity)) break
      for (const one of [md5, sha256, hasher]) one?.update(bytes)
      yield bytes
    }
    if (sizeBytes !== (this.sizeBytes ?? sizeBytes))
      throw new S3Error('IncompleteBody', `the body does not have the declared size of ${this.sizeBytes} bytes`)
    if (sha256?.digest('hex') !== this.#sha256)
      throw new S3Error('XAmzContentSHA256Mismatch', 'the body does not match x-amz-content-sha256')
    const digest = md5.digest()
    if (this.#headers.has('content-md5')) this.#requireMatch('content-md5', digest.toString('base64'))
    this.md5 = digest.toString('hex')
    if (!algorithm || !hasher) return
    this.checksum = { algorithm, value: hasher.digest().toString('base64') }
    if (algorithm === this.algorithm) this.#requireMatch(`x-amz-checksum-${algorithm}`, this.checksum.value)
  }

  /** Buffers a body whose declared size the caller has checked. */
  async bytes(): Promise<Uint8Array> {
    const whole = new Uint8Array(this.sizeBytes ?? 0)
    let at = 0
    for await (const bytes of this.read()) {
      whole.set(bytes, at)
      at += bytes.length
    }
    return whole
  }

  /** Buffers an XML document. */
  async text(algorithm?: null): Promise<string> {
    const parts: Buffer[] = []
    let sizeBytes = 0
    for await (const bytes of this.read(algorithm)) {
      sizeBytes += bytes.length
      if (sizeBytes > XML_BYTES_MAX) throw new S3Error('EntityTooLarge', `the body exceeds ${XML_BYTES_MAX} bytes`)
      parts.push(Buffer.from(bytes))
    }
    try {
      return new TextDecoder('utf-8', { fatal: true }).decode(Buffer.concat(parts))
    } catch {
      throw new S3Error('MalformedXML', 'the body is not valid UTF-8')
    }
  }

  #requireMatch(name: string, actual: string): void {
    const expected = this.#headers.get(name) ?? this.#trailers.get(name)
    if (expected === undefined) throw new S3Error('MalformedTrailerError', `the trailer lacks ${name}`)
    if (expected !== actual) throw new S3Error('BadDigest', `the body does not match ${name}`)
  }
}
