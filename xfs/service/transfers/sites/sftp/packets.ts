/**
 * The packet types of SFTP version 3 (draft-ietf-secsh-filexfer-02), which all servers support. A packet is a length, a
 * type and a sequence of fields. Replies carry the id of their request and may arrive in any order.
 */
export const PACKET = {
  init: 1,
  version: 2,
  open: 3,
  close: 4,
  read: 5,
  write: 6,
  lstat: 7,
  setstat: 9,
  opendir: 11,
  readdir: 12,
  remove: 13,
  mkdir: 14,
  rmdir: 15,
  stat: 17,
  rename: 18,
  readlink: 19,
  symlink: 20,
  status: 101,
  handle: 102,
  data: 103,
  name: 104,
  attributes: 105,
  extended: 200,
} as const

export const STATUS = { ok: 0, endOfFile: 1, noSuchFile: 2, permissionDenied: 3 } as const

/**
 * The size limit for an incoming packet. Real servers send smaller packets. A larger length means that the stream is
 * not SFTP.
 */
const PACKET_BYTES_MAX = 1_048_576

const ATTRIBUTE = { size: 0x1, owner: 0x2, permissions: 0x4, times: 0x8, extended: 0x8000_0000 } as const

export interface Attributes {
  readonly sizeBytes?: number | undefined
  /** The mode, including the file type bits, as in `stat`. */
  readonly permissions: number
  readonly modifiedMs?: number | undefined
}

export function uint32(value: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeUInt32BE(value)
  return bytes
}

export function uint64(value: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigUInt64BE(BigInt(value))
  return bytes
}

/** Encodes an SFTP string: a length followed by bytes. */
export function text(value: string | Uint8Array): Uint8Array {
  const bytes = typeof value === 'string' ? Buffer.from(value) : value
  return Buffer.concat([uint32(bytes.length), bytes])
}

/** Encodes an attribute block that contains only permissions. */
export function permissions(mode: number): Uint8Array {
  return Buffer.concat([uint32(ATTRIBUTE.permissions), uint32(mode)])
}

/** Encodes an attribute block that contains only times, which have 32 bits of seconds. */
export function times(atMs: number): Uint8Array {
  const seconds = uint32(Math.min(0xffff_ffff, Math.floor(atMs / 1_000)))
  return Buffer.concat([uint32(ATTRIBUTE.times), seconds, seconds])
}

export function packet(type: number, fields: readonly Uint8Array[]): Uint8Array {
  const length = fields.reduce((sum, field) => sum + field.length, 1)
  return Buffer.concat([uint32(length), Uint8Array.of(type), ...fields])
}

/** Reads the fields of a packet in order. Throws `RangeError` if the packet is too short. */
export class Fields {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length
  }

  uint8(): number {
    return this.#bytes.readUInt8(this.#advance(1))
  }

  uint32(): number {
    return this.#bytes.readUInt32BE(this.#advance(4))
  }

  uint64(): number {
    return Number(this.#bytes.readBigUInt64BE(this.#advance(8)))
  }

  bytes(): Buffer {
    const length = this.uint32()
    const from = this.#advance(length)
    if (this.#at > this.#bytes.length) throw new RangeError('a field is longer than its packet')
    return this.#bytes.subarray(from, this.#at)
  }

  text(): string {
    return this.bytes().toString()
  }

  attributes(): Attributes {
    const flags = this.uint32()
    const sizeBytes = flags & ATTRIBUTE.size ? this.uint64() : undefined
    if (flags & ATTRIBUTE.owner) this.#advance(8)
    const permissions = flags & ATTRIBUTE.permissions ? this.uint32() : 0
    // The access time comes first.
    if (flags & ATTRIBUTE.times) this.#advance(4)
    const modifiedMs = flags & ATTRIBUTE.times ? 1_000 * this.uint32() : undefined
    if (flags & ATTRIBUTE.extended)
      for (let count = this.uint32(); count > 0; count--) void [this.bytes(), this.bytes()]
    return { sizeBytes, permissions, modifiedMs }
  }

  #advance(count: number): number {
    const from = this.#at
    this.#at += count
    return from
  }
}

/** Splits a byte stream into packets. */
export async function* packetsOf(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, void> {
  let parts: Buffer[] = []
  let length = 0
  let wanted = 4
  for await (const part of stream) {
    parts.push(part)
    length += part.length
    if (length < wanted) continue
    let bytes = Buffer.concat(parts)
    for (;;) {
      wanted = bytes.length < 4 ? 4 : 4 + bytes.readUInt32BE()
      if (wanted > PACKET_BYTES_MAX) throw new RangeError('the server did not respond with SFTP')
      if (bytes.length < wanted) break
      yield bytes.subarray(4, wanted)
      bytes = bytes.subarray(wanted)
    }
    parts = [bytes]
    length = bytes.length
  }
}
