import { hash } from 'node:crypto'

/**
 * Cuts files into chunks. Content-defined boundaries follow FastCDC (Xia et al., USENIX ATC 2016): a chunk ends where a
 * rolling hash of its last bytes starts with enough zero bits, so an insertion changes only the chunks around it. Our
 * hash has 32 bits, and the minimum size is 75% of the average, so that only a quarter of the bytes are scanned.
 *
 * Readers accept any boundaries. Changing the table or the sizes would make every stored file travel again.
 */

export type Chunking = 'fixed' | 'content-defined'

/** The size of a fixed chunk, and the limit for any chunk. */
export const CHUNK_BYTES = 4 * 1024 ** 2
/** A file of up to this size is one chunk with either chunking. */
export const UNCUT_BYTES_MAX = 1024 ** 2

/** Chunks average 256 KiB. Smaller ones pass a relay sooner, but each costs a file and 75 bytes of the manifest. */
const SMALL = { minBytes: 192 * 1024, normalBytes: 384 * 1024, maxBytes: UNCUT_BYTES_MAX, bits: 16 } as const
/** Chunks average 1 MiB after a file's first GiB. */
const LARGE = { minBytes: 768 * 1024, normalBytes: 1536 * 1024, maxBytes: CHUNK_BYTES, bits: 18 } as const
const LARGE_FROM_BYTES = 1024 ** 3
/** Above this total size, content-defined chunks would make the manifest too large. */
export const CONTENT_DEFINED_BYTES_MAX = 128 * 1024 ** 3

let gearTable: Int32Array | undefined

/** Returns whether the chunks of a file of this size vary in length, so that its entry must list their sizes. */
export function needsSizes(size: number, chunking: Chunking): boolean {
  return chunking === 'content-defined' && size > UNCUT_BYTES_MAX
}

/**
 * Yields the chunks of `size` bytes. Each is valid only until the next is requested. `read` fills a buffer from a
 * position and returns the number of bytes read. If it returns 0, the chunks end early.
 */
export function* cutChunks(
  size: number,
  chunking: Chunking,
  read: (into: Buffer, position: number) => number,
): Generator<Buffer, void, void> {
  const buffer = Buffer.allocUnsafe(Math.min(size, 2 * CHUNK_BYTES))
  let [start, end] = [0, 0]
  for (let offset = 0; offset < size;) {
    const limits = offset < LARGE_FROM_BYTES ? SMALL : LARGE
    const maxBytes = Math.min(size - offset, needsSizes(size, chunking) ? limits.maxBytes : CHUNK_BYTES)
    while (end - start < maxBytes) {
      end = buffer.copy(buffer, 0, start, end)
      start = 0
      const count = read(buffer.subarray(end, size - offset), offset + end)
      if (count === 0) return
      end += count
    }
    const window = buffer.subarray(start, start + maxBytes)
    const bytes = needsSizes(size, chunking) ? findBoundary(window, limits) : maxBytes
    yield window.subarray(0, bytes)
    start += bytes
    offset += bytes
  }
}

function findBoundary(data: Uint8Array, { minBytes, normalBytes, bits }: typeof SMALL | typeof LARGE): number {
  const gear = (gearTable ??= Int32Array.from({ length: 256 }, (_, byte) =>
    hash('sha256', Uint8Array.of(byte), 'buffer').readInt32BE(),
  ))
  return (
    scan(gear, data, minBytes, Math.min(normalBytes, data.length), bits) ||
    scan(gear, data, normalBytes, data.length, bits - 2) ||
    data.length
  )
}

/** Returns the first position after which the rolling hash starts with `bits` zeros, or 0 if there is none. */
function scan(gear: Int32Array, data: Uint8Array, start: number, end: number, bits: number): number {
  const mask = -1 << (32 - bits)
  const words = new DataView(data.buffer, data.byteOffset, data.length)
  let [rolling, at] = [0, start]
  // Reading four bytes at a time halves the cost.
  for (; at + 4 <= end; at += 4) {
    const word = words.getInt32(at, true)
    rolling = ((rolling << 1) + gear[word & 0xff]!) | 0
    if ((rolling & mask) === 0) return at + 1
    rolling = ((rolling << 1) + gear[(word >> 8) & 0xff]!) | 0
    if ((rolling & mask) === 0) return at + 2
    rolling = ((rolling << 1) + gear[(word >> 16) & 0xff]!) | 0
    if ((rolling & mask) === 0) return at + 3
    rolling = ((rolling << 1) + gear[word >>> 24]!) | 0
    if ((rolling & mask) === 0) return at + 4
  }
  for (; at < end; at++) {
    rolling = ((rolling << 1) + gear[data[at]!]!) | 0
    if ((rolling & mask) === 0) return at + 1
  }
  return 0
}
