/**
 * The pax format of POSIX.1-2001, with GNU tar's sparse files. The tar libraries on npm support neither sparse files nor
 * binary pax records, which extended attributes need.
 */

export const BLOCK_BYTES = 512

/** The start and end of each header field. */
export const FIELD = {
  name: [0, 100],
  mode: [100, 108],
  uid: [108, 116],
  gid: [116, 124],
  size: [124, 136],
  mtime: [136, 148],
  checksum: [148, 156],
  type: [156, 157],
  linkname: [157, 257],
  magic: [257, 265],
  prefix: [345, 500],
} as const

export const POSIX_MAGIC = 'ustar\u000000'
export const TYPE_FLAGS = { file: '0', 'hard-link': '1', link: '2', directory: '5' } as const

/** The part of a sparse file that holds data. */
export type DataRange = readonly [from: number, length: number]

export interface TarHeader {
  readonly path: string
  readonly type: keyof typeof TYPE_FLAGS
  readonly mode: number
  readonly modifiedMs: number
  /** The size of a file, including its holes. */
  readonly sizeBytes: number
  readonly target?: string | undefined
  /** The entry's pax records. */
  readonly records: ReadonlyMap<string, Buffer>
}

/** Returns the number of zeros that fill the last block of some data. */
export function paddingOf(sizeBytes: number): number {
  return (BLOCK_BYTES - (sizeBytes % BLOCK_BYTES)) % BLOCK_BYTES
}

/** Adds up a header's bytes, counting its checksum field as spaces. */
export function checksumOf(block: Uint8Array): number {
  return block.reduce((sum, byte, at) => sum + (at >= FIELD.checksum[0] && at < FIELD.checksum[1] ? 0x20 : byte), 0)
}
