import { FuseError } from './errno.ts'
import { TRANSFER_BYTES_MAX, type BodyOf } from './requests.ts'

/** Encodes the bodies of replies, as in <linux/fuse.h>. */

export interface Attributes {
  /** The kernel's id for the file, and the inode number that programs see. */
  readonly node: number
  readonly number: number
  readonly mode: number
  readonly linksCount: number
  readonly sizeBytes: number
  readonly accessedMs: number
  readonly modifiedMs: number
  readonly changedMs: number
  readonly uid: number
  readonly gid: number
  readonly device: number
  /** How long the kernel may cache these attributes and the name that led to them. */
  readonly validMs: number
  /** Makes the kernel look up the name each time. */
  readonly isNameUncached?: boolean
}

const PROTOCOL = { major: 7, minor: 39, minorMin: 26 }
const FEATURE_BITS = {
  asyncRead: 0,
  posixLocks: 1,
  atomicTruncate: 3,
  bigWrites: 5,
  flockLocks: 10,
  autoInvalidateData: 12,
  readdirPlus: 13,
  parallelDirectoryOperations: 18,
  maxPages: 22,
  // Saves the kernel from asking for `security.capability` before every write.
  dropsPrivileges: 28,
  extendedInit: 30,
}
const DIRECT_IO_ALLOWS_MMAP = 1 << 4
const BACKGROUND_COUNT_MAX = 32
const BLOCK_BYTES = 4_096
/** The transfer size that programs are advised to use. */
const PREFERRED_BYTES = 131_072
const ENTRY_BYTES = 128

/** Writes the fields of a zero-filled structure in order. */
class Struct {
  readonly bytes: Buffer
  #at = 0

  constructor(size: number) {
    this.bytes = Buffer.allocUnsafe(size).fill(0)
  }

  u32(...values: number[]): this {
    for (const value of values) this.#at = this.bytes.writeUInt32LE(value >>> 0, this.#at)
    return this
  }

  /** Drops any fraction. */
  u64(...values: number[]): this {
    for (const value of values) this.u32(value, value / 2 ** 32)
    return this
  }

  attributes({
    number,
    sizeBytes,
    accessedMs,
    modifiedMs,
    changedMs,
    mode,
    linksCount,
    uid,
    gid,
    device,
  }: Attributes): this {
    this.u64(number, sizeBytes, Math.ceil(sizeBytes / 512), accessedMs / 1_000, modifiedMs / 1_000, changedMs / 1_000)
    return this.u32(
      nsOf(accessedMs),
      nsOf(modifiedMs),
      nsOf(changedMs),
      mode,
      linksCount,
      uid,
      gid,
      device,
      PREFERRED_BYTES,
      0,
    )
  }

  entry(attributes: Attributes): this {
    const { node, validMs, isNameUncached } = attributes
    const nameMs = isNameUncached ? 0 : validMs
    return this.u64(node, 0, nameMs / 1_000, validMs / 1_000)
      .u32(nsOf(nameMs), nsOf(validMs))
      .attributes(attributes)
  }
}

function nsOf(ms: number): number {
  return (ms % 1_000) * 1e6
}

export function initReply({ major, minor, readaheadBytes, flags }: BodyOf<'init'>): Buffer {
  if (major !== PROTOCOL.major || minor < PROTOCOL.minorMin) throw new FuseError('EPROTO')
  const wanted = Object.values(FEATURE_BITS).reduce((sum, bit) => sum | (1 << bit), 0)
  const [timeGranularityNs, pagesCount] = [1e6, TRANSFER_BYTES_MAX / BLOCK_BYTES]
  return new Struct(64)
    .u32(major, Math.min(minor, PROTOCOL.minor), readaheadBytes, flags & wanted)
    .u32(
      BACKGROUND_COUNT_MAX | (BACKGROUND_COUNT_MAX << 16),
      TRANSFER_BYTES_MAX,
      timeGranularityNs,
      pagesCount,
      DIRECT_IO_ALLOWS_MMAP,
    ).bytes
}

/** Without attributes, says that the name does not exist and that the kernel must not cache this. */
export function entryReply(attributes: Attributes | undefined): Buffer {
  const struct = new Struct(ENTRY_BYTES)
  return (attributes ? struct.entry(attributes) : struct).bytes
}

export function attributesReply(attributes: Attributes): Buffer {
  return new Struct(104)
    .u64(attributes.validMs / 1_000)
    .u32(nsOf(attributes.validMs), 0)
    .attributes(attributes).bytes
}

export function openReply(handle: number, { isDirect = false, keepsCache = false } = {}): Buffer {
  return new Struct(16).u64(handle).u32(Number(isDirect) | (Number(keepsCache) << 1)).bytes
}

export function sizeReply(size: number): Buffer {
  return new Struct(8).u32(size).bytes
}

/** Answers a request for an extended attribute or their list. A `size` of 0 asks only for the length. */
export function xattrReply(value: Uint8Array, size: number): Uint8Array {
  if (size === 0) return sizeReply(value.length)
  if (value.length > size) throw new FuseError('ERANGE')
  return value
}

export function statfsReply({
  usedBytes,
  freeBytes,
  inodesCount,
}: Readonly<Record<'usedBytes' | 'freeBytes' | 'inodesCount', number>>): Buffer {
  const free = Math.floor(freeBytes / BLOCK_BYTES)
  // There is no limit on inodes, but installers expect to see some free.
  const freeInodes = 2 ** 31
  return new Struct(80)
    .u64(Math.ceil(usedBytes / BLOCK_BYTES) + free, free, free, inodesCount + freeInodes, freeInodes)
    .u32(BLOCK_BYTES, 255, BLOCK_BYTES).bytes
}

export function lockReply(
  conflict: { readonly from: number; readonly until: number; readonly isExclusive: boolean } | undefined,
): Buffer {
  const struct = new Struct(24)
  if (!conflict) return struct.u64(0, 0).u32(2).bytes
  struct.u64(conflict.from)
  if (conflict.until === Number.MAX_SAFE_INTEGER) struct.u32(0xffff_ffff, 0x7fff_ffff)
  else struct.u64(conflict.until - 1)
  return struct.u32(Number(conflict.isExclusive)).bytes
}

/** Encodes one directory entry. With `isPlus` it has room for attributes, which may still be left out. */
export function directoryEntry(
  {
    name,
    node,
    mode,
    nextOffset,
  }: { readonly name: string; readonly node: number; readonly mode: number; readonly nextOffset: number },
  isPlus: boolean,
  attributes?: Attributes,
): Buffer {
  const length = Buffer.byteLength(name)
  const { bytes } = new Struct(24 + Math.ceil(length / 8) * 8).u64(node, nextOffset).u32(length, mode >> 12)
  bytes.write(name, 24)
  return isPlus ? Buffer.concat([entryReply(attributes), bytes]) : bytes
}

/** `status` is 0 or a negated errno. */
export function replyHeader(unique: bigint, status: number, bodyBytes: number): Buffer {
  const { bytes } = new Struct(16).u32(16 + bodyBytes, status)
  bytes.writeBigUInt64LE(unique, 8)
  return bytes
}

/** Encodes a whole message that makes the kernel forget an inode's attributes, and optionally its cached pages. */
export function invalidation(node: number, withPages: boolean): Buffer {
  const offset = withPages ? 0 : -1
  return new Struct(40).u32(40, 2).u64(0, node).u32(offset, offset).bytes
}
