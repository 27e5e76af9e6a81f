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
import { parseFrames } from './frames.ts'

/** The stored format of a journal: a header and records, each in a frame. */

export const JOURNAL_VERSION = 1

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

/** Parses a journal up to the first invalid record. Throws if it has a newer version. */
export function parseJournal(bytes: Buffer): JournalContents {
  const { values, ...extent } = parseFrames(bytes)
  const first = values.length > 0 ? parseHeader(values[0]) : undefined
  return { header: first, records: values.slice(1).map((value) => record(value, 'record')), ...extent }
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
