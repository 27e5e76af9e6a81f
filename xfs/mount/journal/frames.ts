import { crc32 } from 'node:zlib'
import { decode, decodeFirst, encode } from 'cborg'

/** The framing of append-only files: each value is in CBOR, after its length and CRC-32 (little-endian). */

const FRAME_BYTES = 8

export interface Frames {
  readonly values: readonly unknown[]
  readonly validBytes: number
  /** Whether the rest is more than a torn tail. */
  readonly isDamaged: boolean
}

export function frameOf(value: unknown): Buffer {
  const body = encode(value, { ignoreUndefinedProperties: true })
  const frame = Buffer.concat([new Uint8Array(FRAME_BYTES), body])
  frame.writeUInt32LE(body.length)
  frame.writeUInt32LE(crc32(body), 4)
  return frame
}

/** Decodes a file up to its first invalid frame. */
export function parseFrames(bytes: Buffer): Frames {
  const values: unknown[] = []
  let validBytes = 0
  for (let body = bodyAt(bytes, 0); body; body = bodyAt(bytes, validBytes)) {
    values.push(decode(body))
    validBytes += FRAME_BYTES + body.length
  }
  return { values, validBytes, isDamaged: !isTorn(bytes.subarray(validBytes)) }
}

function bodyAt(bytes: Buffer, at: number): Buffer | undefined {
  const length = at + FRAME_BYTES < bytes.length ? bytes.readUInt32LE(at) : 0
  const body = bytes.subarray(at + FRAME_BYTES, at + FRAME_BYTES + length)
  return length > 0 && body.length === length && crc32(body) === bytes.readUInt32LE(at + 4) ? body : undefined
}

/** Reports whether bytes are what a crash leaves: the start of one record, and perhaps zeros. */
function isTorn(tail: Buffer): boolean {
  const writtenBytes = tail.findLastIndex((byte) => byte !== 0) + 1
  if (writtenBytes <= FRAME_BYTES) return true
  if (writtenBytes >= FRAME_BYTES + tail.readUInt32LE()) return false
  try {
    // If the value is complete, then the length is wrong.
    decodeFirst(tail.subarray(FRAME_BYTES, writtenBytes))
    return false
  } catch {
    return true
  }
}
