import { promisify } from 'node:util'
import { constants, zstdCompress, zstdDecompress } from 'node:zlib'
import { free, RoostError } from '../../../overlay/index.ts'
import { ByteReader } from './byte-reader.ts'

/**
 * The framing of bulk data between daemons. A block holds a list of byte strings, which are compressed together if that
 * pays. It starts with 32-bit big-endian numbers: the payload's size, the number of parts, and the size of each part.
 * The payload is a zstd frame if it is smaller than the parts together, and otherwise the parts themselves.
 */

/** Limits on a block's parts. */
export const BLOCK_BYTES_MAX = 4 * 1024 ** 2
export const BLOCK_PARTS_MAX = 500
/** A block without parts, which shows that its sender is alive. */
export const EMPTY_BLOCK: Uint8Array = new Uint8Array(8)

const COMPRESSED_BYTES_MIN = 1024
/** Copying this much costs less than a write of its own. */
const COPIED_BYTES_MAX = 128 * 1024
/**
 * The share of a block that compression must save. On a fast link, it must cost less CPU time than encrypting and
 * copying the saved bytes would. A slow link leaves time to spare.
 */
const SAVING_MIN = { fast: 0.4, slow: 0.03 } as const
/** A link is slow below 200 Mbit/s. */
const SLOW_BYTES_PER_MS = 25_000
/** The most data that is sent as it is, after compression has not paid, before the next try. */
const SKIPPED_BYTES_MAX = 4 * 1024 ** 2

export interface Block {
  readonly parts: readonly Buffer[]
  /** The block as it arrived, in pieces. A relay can send these on without compressing them again. */
  readonly encoded: readonly Uint8Array[]
  readonly isCompressed: boolean
}

/** Encodes the blocks of one stream. It compresses on the thread pool, and backs off while that does not pay. */
export class BlockEncoder {
  readonly #startMs = performance.now()
  #sentBytes = 0
  #backoffBytes = 0
  #skipBytes = 0

  /** Returns a block in pieces, which may share memory with `parts`. */
  async encode(parts: readonly Uint8Array[]): Promise<Uint8Array[]> {
    const sizes = parts.map(({ length }) => length)
    const bytes = sizes.reduce((sum, size) => sum + size, 0)
    this.#skipBytes -= bytes
    const isTried = bytes >= COMPRESSED_BYTES_MIN && this.#skipBytes < 0
    const packed = isTried ? await this.#compress(parts.length === 1 ? parts[0]! : Buffer.concat(parts)) : undefined
    const numbers = [packed?.length ?? bytes, parts.length, ...sizes]
    const header = Buffer.allocUnsafe(4 * numbers.length)
    numbers.forEach((number, at) => header.writeUInt32BE(number, 4 * at))
    this.#sentBytes += packed?.length ?? bytes
    const payload = packed ? [packed] : parts
    const isLastLarge = (payload.at(-1)?.length ?? 0) > COPIED_BYTES_MAX
    if (isLastLarge) return [Buffer.concat([header, ...payload.slice(0, -1)]), payload.at(-1)!]
    return [Buffer.concat([header, ...payload])]
  }

  /** Returns undefined if compression does not pay. */
  async #compress(plain: Uint8Array): Promise<Uint8Array | undefined> {
    const params = { [constants.ZSTD_c_compressionLevel]: 1 }
    // An output buffer with room to spare lets one task of the thread pool do all the work.
    const packed = await promisify(zstdCompress)(plain, { params, chunkSize: plain.length + 1024 })
    const isSlow = this.#sentBytes < SLOW_BYTES_PER_MS * (performance.now() - this.#startMs)
    const pays = packed.length <= plain.length * (1 - SAVING_MIN[isSlow ? 'slow' : 'fast'])
    this.#backoffBytes = pays ? 0 : Math.min(2 * this.#backoffBytes + plain.length, SKIPPED_BYTES_MAX)
    this.#skipBytes = this.#backoffBytes
    const payload = pays ? Buffer.from(packed) : undefined
    freeOutput(packed)
    return payload
  }
}

/** Decodes untrusted blocks, none to more than its declared size. Throws if one is malformed or incomplete. */
export async function* readBlocks(
  source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Block, void, void> {
  const reader = new ByteReader(asBuffers(source), 'a block', 'TRANSFER_FAILED')
  while (await reader.hasMore()) {
    const start = await reader.read(8)
    const [payloadBytes, count] = [start.readUInt32BE(0), start.readUInt32BE(4)]
    if (count > BLOCK_PARTS_MAX) throw malformed(`it has more than ${BLOCK_PARTS_MAX} parts`)
    const table = await reader.read(4 * count)
    const sizes = Array.from({ length: count }, (_, at) => table.readUInt32BE(4 * at))
    const bytes = sizes.reduce((sum, size) => sum + size, 0)
    if (bytes > BLOCK_BYTES_MAX || payloadBytes > bytes) throw malformed('it is too large')
    const payload = await reader.read(payloadBytes)
    const isCompressed = payloadBytes < bytes
    const plain = isCompressed ? await decompress(payload, bytes) : payload
    let offset = 0
    const parts = sizes.map((size) => plain.subarray(offset, (offset += size)))
    yield { parts, encoded: [Buffer.concat([start, table]), payload], isCompressed }
  }
}

async function decompress(payload: Buffer, bytes: number): Promise<Buffer> {
  const params = { [constants.ZSTD_d_windowLogMax]: Math.log2(BLOCK_BYTES_MAX) }
  const options = { params, maxOutputLength: bytes, chunkSize: bytes + constants.Z_MIN_CHUNK }
  const plain = await promisify(zstdDecompress)(payload, options).catch(() => undefined)
  if (plain?.length !== bytes) throw malformed('it does not decompress to its declared size')
  // The decompressor would hold on to its buffer until a full garbage collection.
  return bytes < Buffer.poolSize ? plain : Buffer.from(plain.buffer.transfer(bytes))
}

/** Frees a compressor's output buffer unless it is pooled. Otherwise only a full garbage collection would. */
function freeOutput({ buffer }: Buffer): void {
  if (buffer.byteLength > 2 * Buffer.poolSize) free(new Uint8Array(buffer))
}

async function* asBuffers(source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<Buffer> {
  for await (const { buffer, byteOffset, length } of source) yield Buffer.from(buffer, byteOffset, length)
}

function malformed(why: string): RoostError {
  return new RoostError('MESSAGE_MALFORMED', `cannot read a block of data: ${why}`)
}
