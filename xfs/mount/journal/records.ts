import { crc32 } from 'node:zlib'
import { decode, decodeFirst, encode } from 'cborg'
import { RoostError, shape, type ShapeOf } from '../../../overlay/index.ts'
import {
  attestedOf,
  metadataShape,
  MOUNT_CHANGES_COUNT_MAX,
  mountChangeShape,
  OBJECT_BYTES_MAX,
  UNREGISTERED_MS_MAX,
  type Metadata,
  type MountChange,
  type StoredObject,
} from '../../protocol/index.ts'

/** The stored format of a journal: a header and records, each in CBOR after its length and CRC-32 (little-endian). */

export const JOURNAL_VERSION = 1
const FRAME_BYTES = 8

const number = shape.integer()
const numbers = shape.list(number, MOUNT_CHANGES_COUNT_MAX)
const path = shape.text(65_536)

/** `root` is the mounted directory, where relative paths start. */
const header = shape.record({ volume: shape.text(64), mount: number, member: shape.peerId, root: path })
export type JournalHeader = ShapeOf<typeof header>

const record = shape.union({
  /** A `create` or a `set`. It supersedes an earlier record with its id. `path` is for messages. */
  change: shape.record({
    id: number,
    path,
    change: mountChangeShape,
    file: shape.optional(shape.record({ bytes: shape.bytes(OBJECT_BYTES_MAX), metadata: metadataShape })),
    /** The path that a replay has chosen instead. */
    movedTo: shape.optional(path),
  }),
  /** A batch is about to be sent. Changes that are not in the journal have the id 0. */
  sending: shape.record({ sequence: number, ids: numbers }),
  /** The batch has been answered, and these changes are done. `inodes` has the inode that each created, or 0. */
  answered: shape.record({ ids: numbers, inodes: numbers }),
  /** The mount lives on, so a replay must use this session instead of the header's. */
  detached: shape.record({ mount: number }),
})
export type JournalRecord = ShapeOf<typeof record>
export type JournaledChange = Extract<JournalRecord, { readonly type: 'change' }>

export interface JournalContents {
  /** Undefined if the mount died before it wrote one. */
  readonly header: JournalHeader | undefined
  readonly records: readonly JournalRecord[]
  readonly validBytes: number
  /** Whether the rest is more than a torn tail. */
  readonly isDamaged: boolean
}

export function frameOf(value: JournalRecord | (JournalHeader & { readonly version: number })): Buffer {
  const body = encode(value, { ignoreUndefinedProperties: true })
  const frame = Buffer.concat([new Uint8Array(FRAME_BYTES), body])
  frame.writeUInt32LE(body.length)
  frame.writeUInt32LE(crc32(body), 4)
  return frame
}

/** Parses a journal up to the first invalid record. Throws if it has a newer version. */
export function parseJournal(bytes: Buffer): JournalContents {
  let [first, validBytes]: [JournalHeader | undefined, number] = [undefined, 0]
  const records: JournalRecord[] = []
  for (let body = bodyAt(bytes, 0); body; body = bodyAt(bytes, validBytes)) {
    if (first) records.push(record(decode(body), 'record'))
    else first = parseHeader(decode(body))
    validBytes += FRAME_BYTES + body.length
  }
  return { header: first, records, validBytes, isDamaged: !isTorn(bytes.subarray(validBytes)) }
}

/** Returns what a `create` needs for a file whose only chunk has just been stored. */
export function contentsOf(
  object: StoredObject,
  metadata: Metadata,
): NonNullable<Extract<MountChange, { readonly type: 'create' }>['contents']> {
  const untilMs = Date.now() + UNREGISTERED_MS_MAX
  return { sizeBytes: object.bytes, pieces: [0], ...attestedOf([object]), untilMs, metadata }
}

function parseHeader(value: unknown): JournalHeader {
  const { version } = shape.record({ version: number })(value, 'header')
  if (version === JOURNAL_VERSION) return header(value, 'header')
  throw new RoostError('CONFLICT', `a newer roost wrote it (journal version ${version})`, { hint: 'upgrade roost' })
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
