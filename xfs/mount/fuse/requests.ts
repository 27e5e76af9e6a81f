import { isUtf8 } from 'node:buffer'
import { FuseError } from './errno.ts'

/** Parses the kernel's requests. The layouts are those of <linux/fuse.h>, on a little-endian machine. */

export const HEADER_BYTES = 40
/** The most data in one read or write. */
export const TRANSFER_BYTES_MAX = 1_048_576
const NAME_BYTES_MAX = 255

export interface Header {
  readonly opcode: number
  readonly unique: bigint
  readonly node: number
  readonly uid: number
  readonly gid: number
  /** The calling thread, or 0 for the kernel itself. */
  readonly pid: number
}

/** Reads the fields of a request's body in order. Throws `EINVAL` if the body is too short. */
class Fields {
  readonly #bytes: Buffer
  #at = HEADER_BYTES

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  skip(count: number): this {
    this.#advance(count)
    return this
  }

  u32(): number {
    return this.#bytes.readUInt32LE(this.#advance(4))
  }

  /** Reads a 64-bit number, and limits it to the largest safe integer. */
  u64(): number {
    return Math.min(this.u32() + this.u32() * 2 ** 32, Number.MAX_SAFE_INTEGER)
  }

  id(): bigint {
    return this.#bytes.readBigUInt64LE(this.#advance(8))
  }

  size(): number {
    const size = this.u32()
    if (size > TRANSFER_BYTES_MAX) throw new FuseError('EINVAL')
    return size
  }

  /** Returns a copy, because the next request overwrites the buffer. */
  bytes(count: number): Uint8Array {
    return new Uint8Array(this.#bytes.subarray(this.#advance(count), this.#at))
  }

  text(bytesMax: number): string {
    const length = this.#bytes.indexOf(0, this.#at) - this.#at
    if (length <= 0) throw new FuseError('EINVAL')
    if (length > bytesMax) throw new FuseError('ENAMETOOLONG')
    const bytes = this.#bytes.subarray(this.#advance(length + 1), this.#at - 1)
    if (!isUtf8(bytes)) throw new FuseError('EILSEQ')
    return bytes.toString()
  }

  name(): string {
    const name = this.text(NAME_BYTES_MAX)
    if (name === '.' || name === '..' || name.includes('/')) throw new FuseError('EINVAL')
    return name
  }

  #advance(count: number): number {
    if (this.#at + count > this.#bytes.length) throw new FuseError('EINVAL')
    return (this.#at += count) - count
  }
}

const SET = {
  mode: 1,
  uid: 2,
  gid: 4,
  size: 8,
  atime: 16,
  mtime: 32,
  handle: 64,
  atimeNow: 128,
  mtimeNow: 256,
  killSuid: 2_048,
}
/** The latest time that a `Date` can hold. */
const TIME_MS_MAX = 8.64e15

function setattr(body: Fields) {
  const valid = body.u32()
  const sizeBytes = body.skip(12).u64()
  const [accessedS, modifiedS] = [body.skip(8).id(), body.id()]
  const [accessedNs, modifiedNs] = [body.skip(8).u32(), body.u32()]
  const [mode, uid, gid] = [body.skip(4).u32() & 0o7777, body.skip(4).u32(), body.u32()]
  const has = (bit: number): boolean => (valid & bit) !== 0
  // The kernel's idea of "now" is up to a tick old, and could make a touched file older than one written before.
  const timeMs = (nowBit: number, seconds: bigint, ns: number): number =>
    has(nowBit)
      ? Date.now()
      : Math.max(0, Math.min(TIME_MS_MAX, Number(BigInt.asIntN(64, seconds)) * 1_000 + Math.floor(ns / 1e6)))
  return {
    sizeBytes: has(SET.size) ? sizeBytes : undefined,
    isThroughHandle: has(SET.handle),
    dropsPrivileges: has(SET.killSuid),
    metadata: {
      ...(has(SET.mode) && { mode }),
      ...(has(SET.uid) && { uid }),
      ...(has(SET.gid) && { gid }),
      ...(has(SET.atime) && { accessedMs: timeMs(SET.atimeNow, accessedS, accessedNs) }),
      ...(has(SET.mtime) && { modifiedMs: timeMs(SET.mtimeNow, modifiedS, modifiedNs) }),
    },
  }
}

function read(body: Fields) {
  return { handle: body.u64(), offset: body.u64(), size: body.size() }
}

/** The kernel names a lock owner only in the reads that bypass its page cache. */
function readFile(body: Fields) {
  return { ...read(body), isDirect: (body.u32() & 2) !== 0 }
}

function write(body: Fields) {
  const { handle, offset, size } = read(body)
  const [writeFlags, flags] = [body.u32(), body.skip(8).u32()]
  const bytes = body.skip(4).bytes(size)
  return {
    handle,
    offset,
    flags,
    bytes,
    isFromMapping: (writeFlags & 1) !== 0,
    dropsPrivileges: (writeFlags & 4) !== 0,
  }
}

function lock(body: Fields) {
  const [handle, owner, from, last] = [body.u64(), body.id(), body.u64(), body.u64()]
  const kind = (['shared', 'exclusive', 'unlock'] as const)[body.u32()]
  const until = Math.min(last + 1, Number.MAX_SAFE_INTEGER)
  if (kind === undefined || until <= from) throw new FuseError('EINVAL')
  return { handle, owner, from, until, kind, isFlock: (body.skip(4).u32() & 1) !== 0 }
}

function setxattr(body: Fields) {
  const [size, flags] = [body.size(), body.u32()]
  return { flags, name: body.text(NAME_BYTES_MAX), value: body.bytes(size) }
}

const nothing = () => ({})
const named = (body: Fields) => ({ name: body.name() })
const handled = (body: Fields) => ({ handle: body.u64() })

/** The opcode and parser of each supported request. */
const REQUESTS = {
  lookup: [1, named],
  getattr: [3, nothing],
  setattr: [4, setattr],
  readlink: [5, nothing],
  symlink: [6, (body) => ({ name: body.name(), target: body.text(4_095) })],
  mknod: [8, (body) => ({ mode: body.u32() & 0o177777, device: body.u32(), name: body.skip(8).name() })],
  mkdir: [9, (body) => ({ mode: body.u32() & 0o7777, name: body.skip(4).name() })],
  unlink: [10, named],
  rmdir: [11, named],
  rename: [12, (body) => ({ toNode: body.u64(), flags: 0, name: body.name(), toName: body.name() })],
  link: [13, (body) => ({ fromNode: body.u64(), name: body.name() })],
  open: [14, (body) => ({ flags: body.u32(), dropsPrivileges: (body.u32() & 1) !== 0 })],
  read: [15, readFile],
  write: [16, write],
  statfs: [17, nothing],
  release: [18, handled],
  fsync: [20, handled],
  setxattr: [21, setxattr],
  getxattr: [22, (body) => ({ size: body.u32(), name: body.skip(4).text(NAME_BYTES_MAX) })],
  listxattr: [23, (body) => ({ size: body.u32() })],
  removexattr: [24, (body) => ({ name: body.text(NAME_BYTES_MAX) })],
  flush: [25, (body) => ({ handle: body.u64(), owner: body.skip(8).id() })],
  init: [26, (body) => ({ major: body.u32(), minor: body.u32(), readaheadBytes: body.u32(), flags: body.u32() })],
  opendir: [27, nothing],
  readdir: [28, read],
  releasedir: [29, handled],
  fsyncdir: [30, nothing],
  getlk: [31, lock],
  setlk: [32, lock],
  setlkw: [33, lock],
  create: [35, (body) => ({ flags: body.u32(), mode: body.u32() & 0o7777, name: body.skip(8).name() })],
  interrupt: [36, (body) => ({ unique: body.id() })],
  fallocate: [43, (body) => ({ handle: body.u64(), offset: body.u64(), length: body.u64(), mode: body.u32() })],
  readdirplus: [44, read],
  rename2: [45, (body) => ({ toNode: body.u64(), flags: body.u32(), name: body.skip(4).name(), toName: body.name() })],
} satisfies Record<string, readonly [number, (body: Fields) => object]>

export type Operation = keyof typeof REQUESTS
export type BodyOf<Name extends Operation> = ReturnType<(typeof REQUESTS)[Name][1]>
export type Request = { [Name in Operation]: { readonly operation: Name; readonly body: BodyOf<Name> } }[Operation]

const OPERATIONS = new Map(Object.entries(REQUESTS).map(([name, [opcode]]) => [opcode, name as Operation]))

/** Returns undefined for a message that is too short to be answered. */
export function parseHeader(bytes: Buffer): Header | undefined {
  if (bytes.length < HEADER_BYTES) return undefined
  return {
    opcode: bytes.readUInt32LE(4),
    unique: bytes.readBigUInt64LE(8),
    node: Number(bytes.readBigUInt64LE(16)),
    uid: bytes.readUInt32LE(24),
    gid: bytes.readUInt32LE(28),
    pid: bytes.readUInt32LE(32),
  }
}

/** Throws a `FuseError` for a request that is malformed or not supported. The result does not refer to `bytes`. */
export function parseRequest({ opcode, node }: Header, bytes: Buffer): Request {
  if (bytes.readUInt32LE(0) !== bytes.length || !Number.isSafeInteger(node)) throw new FuseError('EINVAL')
  const operation = OPERATIONS.get(opcode)
  if (operation === undefined) throw new FuseError('ENOSYS')
  return { operation, body: REQUESTS[operation][1](new Fields(bytes)) } as Request
}
