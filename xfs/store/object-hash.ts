import { hash } from 'node:crypto'

/** Returns the hexadecimal SHA-256 hash that names an object. */
export function objectHash(bytes: Uint8Array): string {
  return hash('sha256', bytes, 'hex')
}

/** The size from which an object gets a CRC. For a smaller one, looking it up costs more than hashing. */
export const CRC_BYTES_MIN = 65_536

/** Returns a checksum that detects damage on disk several times faster than `objectHash`, but not forgery. */
export function objectCrc(bytes: Uint8Array): number {
  // Loaded on first use, which an idle daemon never reaches.
  return process.getBuiltinModule('node:zlib').crc32(bytes)
}
