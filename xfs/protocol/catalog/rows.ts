import { shape, SortedTable, type DefinedValue, type PeerId } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import { defaultAccess, memberRights, type DefaultAccess, type MemberRights } from './access.ts'
import { Deadlines } from './deadlines.ts'
import { heldLocksShape, type HeldLocks } from './locks.ts'
import { GROUP_MEMBERS_COUNT_MAX, groupName } from './member-groups.ts'
import { PastTrees } from './past-trees.ts'
import { COPIES_COUNT_MAX, tuning, type Tuning } from './policy.ts'
import { vouchedShape, type Vouched } from './vouching.ts'

/**
 * What a catalog keeps, row by row. Inodes, maps and peers have numbers that are never used again. Members and stores are written as
 * numbers too: a peer id takes 52 bytes, and a large file has it ten thousand times.
 */

/** A volume, as it was made. */
export interface Volume extends Tuning {
  readonly id: string
  /** Known to its keepers alone: from it follow the keys to maps. */
  readonly secret: Uint8Array
  readonly owner: number
  /** How many stores are to have each object, and how many must before a write counts. */
  readonly copiesCount: number
  readonly quorumCount: number
  /** What all its files may have together. */
  readonly quotaBytes?: number
  /** Of the key that its objects are encrypted with, where they are: it tells keys apart, and nothing else of them. */
  readonly keyId?: Uint8Array
  /** Signatures of stores and the key of keepers are asked for. Not of volumes of earlier versions, whose logs have neither and are read again at each start. */
  readonly isAttested?: boolean
  /** How often its capabilities were revoked; absent where never. */
  readonly epoch?: number
  readonly usedBytes: number
  readonly nextInode: number
  /** Fewer copies are wanted than before: those that are too many are to go. */
  readonly hasSurplus?: boolean
  /** Copies are to be spread anew over the stores that there are now. */
  readonly isUneven?: boolean
}

export interface Inode {
  readonly type: InodeType
  /** Permissions, and the set-user-id, set-group-id and sticky bits: twelve in all. */
  readonly mode: number
  readonly owner: number
  readonly group?: string
  /** Names that it has; of a directory its own `.`, and the `..` of those in it too. */
  readonly linksCount: number
  readonly sizeBytes: number
  /** Unix time, as whoever changed it believed it to be. */
  readonly modifiedMs: number
  readonly changedMs: number
  /** Where in the group's log its bytes were last changed: they are the same as long as this is. */
  readonly version: number
  /** Of a directory: the one that it is in. */
  readonly parent?: number
  /** Of a symbolic link: where it leads. */
  readonly target?: string
  /** Of a file that is not empty: the number of its map. */
  readonly map?: number
  /** Extended attributes. */
  readonly attributes?: Readonly<Record<string, Uint8Array>>
  /** What single members may do, as far as the middle digit of the mode lets them. */
  readonly members?: MemberRights
  /** Of a directory: what is new in it begins with that. */
  readonly defaults?: DefaultAccess
}

export type InodeType = 'file' | 'directory' | 'link'

/** Where a piece of `OBJECT_BYTES_MAX` of a file lies. What is beyond `bytes` is zeros; a piece of nothing but zeros has no object. */
export interface Extent {
  readonly hash: string
  readonly bytes: number
  readonly stores: readonly number[]
}

/** Extents of one row: a map is cut into blocks of as many. */
export const BLOCK_EXTENTS_COUNT = 256
/** What a block covers of a file. */
export const BLOCK_BYTES = BLOCK_EXTENTS_COUNT * OBJECT_BYTES_MAX

/** A map that is being written, before it is that of a file. */
export interface Upload {
  readonly by: number
  /** The group's time at its last block. */
  readonly atMs: number
  readonly blocksCount: number
}

/** The tree as it was at one moment. */
export interface Snapshot {
  readonly name: string
  /** Unix time, as whoever made it believed it to be. */
  readonly atMs: number
  /** What all files had together then. */
  readonly usedBytes: number
}

/** Room of the quota that is kept for one member. */
export interface Reservation {
  /** What is left of it. */
  readonly bytes: number
  /** By the group's time. */
  readonly untilMs: number
}

export const SECRET_BYTES = 16
export const KEY_ID_BYTES = 16
export const ATTRIBUTES_COUNT_MAX = 16
export const ATTRIBUTE_BYTES_MAX = 1_024
export const ATTRIBUTE_NAME_CHARS_MAX = 255
export const TARGET_CHARS_MAX = 4_096

const number = shape.integer()
const text = shape.text(TARGET_CHARS_MAX)
/** 64 hexadecimal digits; none for a piece without an object. */
export const hash: shape.Shape<string> = (value, path) => {
  if (typeof value === 'string' && /^([0-9a-f]{64})?$/.test(value)) return value
  throw shape.malformed(path, 'a SHA-256 in hexadecimal digits')
}
const extent = shape.record({
  hash,
  bytes: shape.integer(0, OBJECT_BYTES_MAX),
  stores: shape.list(number, COPIES_COUNT_MAX),
})
export const extents = shape.list(extent, BLOCK_EXTENTS_COUNT)
export const attributes = shape.table(shape.bytes(ATTRIBUTE_BYTES_MAX), {
  countMax: ATTRIBUTES_COUNT_MAX,
  keyCharsMax: ATTRIBUTE_NAME_CHARS_MAX,
})

const volume = shape.record({
  id: text,
  secret: shape.bytes(SECRET_BYTES),
  owner: number,
  copiesCount: number,
  quorumCount: number,
  ...tuning,
  quotaBytes: shape.optional(number),
  keyId: shape.optional(shape.bytes(KEY_ID_BYTES)),
  usedBytes: number,
  nextInode: number,
  epoch: shape.optional(number),
  isAttested: shape.optional(shape.boolean),
  isUneven: shape.optional(shape.boolean),
  hasSurplus: shape.optional(shape.boolean),
})
export const inodeShape = shape.record({
  type: shape.oneOf('file', 'directory', 'link'),
  mode: number,
  owner: number,
  group: shape.optional(groupName),
  linksCount: number,
  sizeBytes: number,
  modifiedMs: number,
  changedMs: number,
  version: number,
  parent: shape.optional(number),
  target: shape.optional(text),
  map: shape.optional(number),
  attributes: shape.optional(attributes),
  members: shape.optional(memberRights),
  defaults: shape.optional(defaultAccess),
})
const upload = shape.record({ by: number, atMs: shape.real, blocksCount: number })
const snapshot = shape.record({ name: text, atMs: number, usedBytes: number })

/** All tables of a catalog. Their keys say what they are found by, with numbers in digits. */
export class Rows {
  /** One row. */
  readonly volume = new SortedTable<Volume>(volume)
  readonly inodes = new SortedTable<Inode>(inodeShape)
  /** `directory/name` to the inode. */
  readonly entries = new SortedTable<number>(number)
  /** `map/block`, in the order of blocks. */
  readonly blocks = new SortedTable<readonly Extent[]>(extents)
  readonly uploads = new SortedTable<Upload>(upload)
  /** Maps that no file has any more, by `time/map`. */
  readonly retired = new SortedTable<number>(number)
  readonly peers = new SortedTable<PeerId>(shape.peerId)
  /** By `node/member`. */
  readonly vouched = new SortedTable<Vouched>(vouchedShape)
  /** Ids of volumes that had this name and were removed: stores that still have objects of theirs ask for them. */
  readonly removed = new SortedTable<number>(number)
  /** By `snapshotKey`: the newest first. */
  readonly snapshots = new SortedTable<Snapshot>(snapshot)
  /** Maps that no file has any more but in snapshots, by `snapshot/map`, with the newest that has them. */
  readonly kept = new SortedTable<number>(number)
  /** Snapshots that are gone, as long as there are maps that are theirs. */
  readonly released = new SortedTable<number>(number)
  /** The trees of snapshots, by the same keys. */
  readonly past = new PastTrees()

  /** By `inode/node/member/handle`. */
  readonly locks = new SortedTable<HeldLocks>(heldLocksShape)
  /** By `map/member`. */
  readonly pins = new Deadlines()
  /** Of names, by the keys of `entries`. */
  readonly lifetimes = new Deadlines()
  /** By member. */
  readonly reservations = new SortedTable<Reservation>(shape.record({ bytes: number, untilMs: shape.real }))
  /** Their members, by name. */
  readonly groups = new SortedTable<readonly number[]>(shape.list(number, GROUP_MEMBERS_COUNT_MAX))

  /** In the order in which snapshots of the catalog have them: what is new comes last. */
  get #all(): readonly SortedTable<any>[] {
    const { volume, inodes, entries, blocks, uploads, retired, peers, vouched, removed } = this
    const first = [volume, inodes, entries, blocks, uploads, retired, peers, vouched, removed]
    const timed = [...this.pins.tables, ...this.lifetimes.tables, this.reservations]
    return [...first, this.snapshots, this.kept, this.released, this.locks, ...timed, this.groups]
  }

  /** All that goes with the volume. */
  clear(): void {
    for (const table of this.#all) if (table !== this.vouched && table !== this.removed) table.clear()
    this.past.clear()
  }

  snapshot(): Iterable<DefinedValue> {
    const drawings = this.#all.map((table) => table.snapshot())
    const keys = [...this.snapshots.entriesFrom('')].map(([key]) => key)
    const past = this.past.snapshot(keys, this)
    return (function* () {
      for (const [table, drawing] of drawings.entries()) for (const rows of drawing) yield { table, rows }
      yield* past
    })()
  }

  restore(): (chunk: DefinedValue) => void {
    const takers = this.#all.map((table) => table.restore())
    const takePast = this.past.restore(this)
    const readTable = shape.record({ table: shape.optional(shape.integer(0, takers.length - 1)) })
    return (chunk) => {
      const { table } = readTable(chunk, 'chunk')
      if (table === undefined) takePast(chunk)
      else takers[table]!((chunk as { readonly rows: DefinedValue }).rows)
    }
  }
}

export function blockKey(map: number, block: number): string {
  return `${map}/${String(block).padStart(BLOCK_DIGITS, '0')}`
}

/** A petabyte has four million blocks. */
const BLOCK_DIGITS = 8
