import { shape, SortedTable, type DefinedValue, type PeerId } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import {
  formerAccess,
  type FormerAccess,
  defaultAccess,
  memberRights,
  type DefaultAccess,
  type MemberRights,
} from './access.ts'
import {
  bucketName,
  multipartShape,
  noteShape,
  partShape,
  type Multipart,
  type Note,
  type Part,
} from './bucket/index.ts'
import { conflictRow, type ConflictRow } from './conflict-messages.ts'
import { Deadlines } from './deadlines.ts'
import { HistoryRows, type TrashRow } from './history-rows.ts'
import { heldLocksShape, type HeldLocks } from './locks.ts'
import { GROUP_MEMBERS_COUNT_MAX, groupName } from './member-groups.ts'
import { MountRows } from './mount-sessions.ts'
import { SnapshotTrees } from './snapshot-trees.ts'
import {
  COPIES_COUNT_MAX,
  placement,
  replication,
  schedule,
  tuning,
  type Replication,
  type Schedule,
  type Tuning,
} from './policy.ts'
import { GrantRows } from './grant-rows.ts'
import { authorizationShape, type Authorization } from './node-authorizations.ts'

/**
 * The rows of a catalog. The numbers of inodes, maps and peers are never reused. Members and stores are stored as
 * numbers because a peer id takes 52 bytes and a large file would repeat it 10,000 times.
 */

/** A volume's settings and counters. */
export interface Volume extends Tuning {
  readonly id: string
  /** The name of the volume's S3 bucket, if it differs from the volume's. */
  readonly bucket?: string
  /** Selects the machines that may store the volume's data. Default: all. */
  readonly where?: string
  /** A secret known only to the catalog replicas. The keys that grant access to file maps are derived from it. */
  readonly secret: Uint8Array
  readonly owner: number
  /** The heir of each member whose files have been handed over; see heirs.ts. */
  readonly heirs?: Readonly<Record<string, number>>
  /** The number of replicas of each object. `quorumCount` of them must exist before a write succeeds. */
  readonly copiesCount: number
  readonly quorumCount: number
  /** Whether fewer than `quorumCount` copies suffice while no other store is up; see data/auto-quorum.ts. */
  readonly isQuorumAuto?: boolean
  /** Set while the write quorum is due to rise. Writes with `toCount` replicas are accepted until it is cleared. */
  readonly lowered?: { readonly fromCount: number; readonly toCount: number; readonly raisedAtMs?: number }
  /** The replication that the owner chose, or the default. Unset in volumes created by older versions. */
  readonly goal?: Replication
  /** How long removed and overwritten entries are kept; see history/trash.ts. */
  readonly trashMs?: number
  readonly schedule?: Schedule
  /** Whether a machine may go on without a quorum; see offline/. */
  readonly allowsOffline?: boolean
  /** The latest fence and its group time; see fence.ts. */
  readonly fence?: number
  readonly fencedAtMs?: number
  /** The limit on the total size of all files. */
  readonly quotaBytes?: number
  /** Identifies the key of an encrypted volume without revealing anything about it. */
  readonly keyId?: Uint8Array
  /** Whether commands must carry store signatures and the catalog replicas' key. Off in an offline branch. */
  readonly isAttested?: boolean
  /** The number of times that capabilities have been revoked. Absent if zero. */
  readonly epoch?: number
  readonly usedBytes: number
  readonly nextInode: number
  /** Present only before the migration; see migrations/catalog/. */
  readonly format?: number
  /** The last number that `CatalogState.nextSerial` has returned. */
  readonly serial?: number
  /** When delegations were last recalled, in group time. */
  readonly recalledMs?: number
  /** Set when the replica count was lowered, until the surplus replicas have been removed. */
  readonly hasSurplus?: boolean
  /** Set if the migration to format 8 has given any file a `former`. */
  readonly hasClosedFiles?: boolean
  /** Set while rebalancing is pending. */
  readonly isUneven?: boolean
  /** The Unix time of its creation. Recorded from format 8 on. */
  readonly createdMs?: number
  /** When a trashed volume was removed, in Unix time and in group time. */
  readonly removal?: { readonly atMs: number; readonly groupMs: number }
}

export interface Inode {
  readonly type: InodeType
  /** Twelve bits: the permissions, set-user-id, set-group-id and sticky. */
  readonly mode: number
  readonly owner: number
  readonly group?: string
  /** The number of hard links. For a directory, includes its own `.` and the `..` of each subdirectory. */
  readonly linksCount: number
  readonly sizeBytes: number
  /** Unix time, by the clock of the node that made the change. */
  readonly modifiedMs: number
  readonly changedMs: number
  /**
   * When a file or link last got new contents or a new name, if only its metadata has changed since. For a directory,
   * when it was last renamed or restored. Recorded from format 6 on.
   */
  readonly contentsMs?: number
  /** The log index of the last change to the contents. The same version implies the same contents. */
  readonly version: number
  /** The version with which the contents were last replaced as a whole. Recorded from format 4 on. */
  readonly generation?: number
  /** A directory's parent. */
  readonly parent?: number
  /** A symbolic link's target. */
  readonly target?: string
  /** The map number of a file that is not empty. */
  readonly map?: number
  /** Extended attributes. */
  readonly attributes?: Readonly<Record<string, Uint8Array>>
  /** The ACL entries. The mode's group bits are their mask. */
  readonly members?: MemberRights
  /** A directory's default ACL. */
  readonly defaults?: DefaultAccess
  /** Lasts until the mode is next set. */
  readonly former?: FormerAccess
  /** What only mounts use. `kind` is the file type bits of a special file. The ids grant no rights in the grid. */
  readonly unix?: { readonly [Field in 'kind' | 'device' | 'uid' | 'gid' | 'accessedMs']?: number }
  readonly note?: Note
  /** Marks a directory that exists only to hold S3 keys. */
  readonly isImplicit?: boolean
}

export type Trashed = TrashRow<Inode>

export type InodeType = 'file' | 'directory' | 'link'

/**
 * The location of one chunk (`OBJECT_BYTES_MAX`) of a file. Data past `bytes` is zeros. An all-zero chunk has no
 * object.
 */
export interface Extent {
  readonly hash: string
  readonly bytes: number
  readonly stores: readonly number[]
}

/** The number of extents in a block, which is one row of a map. */
export const BLOCK_EXTENTS_COUNT = 256
/** The number of file bytes that one block covers. */
export const BLOCK_BYTES = BLOCK_EXTENTS_COUNT * OBJECT_BYTES_MAX

/** A map that is still being written and does not belong to a file yet. */
export interface Upload {
  readonly by: number
  /** The group time of the last activity. */
  readonly atMs: number
  readonly blocksCount: number
}

/** The metadata of a volume snapshot. */
export interface Snapshot {
  readonly name: string
  /** The creation time in Unix milliseconds, by the clock of the requesting node. */
  readonly atMs: number
  /** The total size of all files in the snapshot. */
  readonly usedBytes: number
  /** Marks an automatic snapshot. It is the id of the last change that the snapshot includes. */
  readonly changeId?: number
}

/** The verified copy of a map in an archive; see handlers/archive-commands.ts. */
export interface ArchiveCopy {
  /** The archive's name in the configuration of `node`. */
  readonly archive: string
  readonly node: number
  /** The tar file, and where the file's first header starts in it. */
  readonly bundle: string
  readonly offset: number
  /** The hash of the file or, in an encrypted volume, of its concatenated objects. */
  readonly sha256: string
  /** Set while some extents have no stores. */
  readonly isFreed?: boolean
}

/** A part of the quota that is reserved for one member. */
export interface Reservation {
  /** The unused part of the reservation. */
  readonly bytes: number
  /** The expiry, in group time. */
  readonly untilMs: number
}

export const SECRET_BYTES = 16
export const HEIRS_COUNT_MAX = 1_000
export const KEY_ID_BYTES = 16
export const ATTRIBUTES_COUNT_MAX = 16
export const ATTRIBUTE_BYTES_MAX = 1_024
export const ATTRIBUTE_NAME_CHARS_MAX = 255
export const TARGET_CHARS_MAX = 4_096

const number = shape.integer()
const text = shape.text(TARGET_CHARS_MAX)
/** An object hash: 64 hexadecimal digits, or an empty string for a chunk without an object. */
export const hash: shape.Shape<string> = (value, path) => {
  if (typeof value === 'string' && /^([0-9a-f]{64})?$/.test(value)) return value
  throw shape.malformed(path, 'a hexadecimal SHA-256 hash')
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

export const archiveCopyFields = { archive: shape.text(32), bundle: shape.text(128), offset: number, sha256: hash }
const archiveCopy = shape.record({ ...archiveCopyFields, node: number, isFreed: shape.optional(shape.boolean) })

const volume = shape.record({
  id: text,
  secret: shape.bytes(SECRET_BYTES),
  owner: number,
  copiesCount: number,
  quorumCount: number,
  bucket: bucketName,
  isQuorumAuto: shape.optional(shape.boolean),
  lowered: shape.optional(shape.record({ fromCount: number, toCount: number, raisedAtMs: shape.optional(shape.real) })),
  goal: shape.optional(replication),
  trashMs: shape.optional(number),
  schedule: shape.optional(schedule),
  allowsOffline: shape.optional(shape.boolean),
  fence: shape.optional(number),
  fencedAtMs: shape.optional(shape.real),
  ...tuning,
  ...placement,
  quotaBytes: shape.optional(number),
  keyId: shape.optional(shape.bytes(KEY_ID_BYTES)),
  usedBytes: number,
  nextInode: number,
  format: shape.optional(number),
  serial: shape.optional(number),
  recalledMs: shape.optional(shape.real),
  heirs: shape.optional(shape.table(number, { countMax: HEIRS_COUNT_MAX, keyCharsMax: 16 })),
  epoch: shape.optional(number),
  isAttested: shape.optional(shape.boolean),
  hasClosedFiles: shape.optional(shape.boolean),
  isUneven: shape.optional(shape.boolean),
  hasSurplus: shape.optional(shape.boolean),
  createdMs: shape.optional(number),
  removal: shape.optional(shape.record({ atMs: number, groupMs: shape.real })),
})
export const unixShape = shape.record({
  kind: shape.optional(number),
  device: shape.optional(number),
  uid: shape.optional(number),
  gid: shape.optional(number),
  accessedMs: shape.optional(number),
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
  contentsMs: shape.optional(number),
  version: number,
  generation: shape.optional(number),
  parent: shape.optional(number),
  target: shape.optional(text),
  map: shape.optional(number),
  attributes: shape.optional(attributes),
  members: shape.optional(memberRights),
  defaults: shape.optional(defaultAccess),
  former: shape.optional(formerAccess),
  unix: shape.optional(unixShape),
  note: shape.optional(noteShape),
  isImplicit: shape.optional(shape.boolean),
})
const upload = shape.record({ by: number, atMs: shape.real, blocksCount: number })
const snapshot = shape.record({ name: text, atMs: number, usedBytes: number, changeId: shape.optional(number) })

/** All tables of a catalog. Numbers in keys are written in decimal. */
export class Rows {
  /** The volume's settings and counters, in a single row with the empty key. */
  readonly volume = new SortedTable<Volume>(volume)
  readonly inodes = new SortedTable<Inode>(inodeShape)
  /** Maps `directory/name` to an inode number. */
  readonly entries = new SortedTable<number>(number)
  /** The extents of all file maps, keyed by `map/block`, so that a map's blocks are in order. */
  readonly blocks = new SortedTable<readonly Extent[]>(extents)
  readonly uploads = new SortedTable<Upload>(upload)
  /** Maps that no file uses any more, keyed by `time/map`. */
  readonly retired = new SortedTable<number>(number)
  readonly peers = new SortedTable<PeerId>(shape.peerId)
  /** Node authorisations, keyed by `node/member`. */
  readonly authorizations = new SortedTable<Authorization>(authorizationShape)
  /** The ids of purged volumes that had this name. Stores check them before deleting leftover objects. */
  readonly removed = new SortedTable<number>(number)
  /** Snapshot metadata, keyed by `snapshotKey`, so the newest comes first. */
  readonly snapshots = new SortedTable<Snapshot>(snapshot)
  /** Maps that only snapshots use, keyed by `snapshot/map` under the newest snapshot that refers to them. */
  readonly kept = new SortedTable<number>(number)
  /** Deleted snapshots whose maps have not all been reassigned yet. */
  readonly released = new SortedTable<number>(number)
  /** The trees of snapshots, keyed by `snapshotKey`. */
  readonly past = new SnapshotTrees()

  /** Byte-range locks, keyed by `inode/node/member/handle`. */
  readonly locks = new SortedTable<HeldLocks>(heldLocksShape)
  /** The expiry of each pin, keyed by `map/member`. */
  readonly pins = new Deadlines()
  /** The expiry of names, with the same keys as `entries`. */
  readonly lifetimes = new Deadlines()
  /** Space reservations, keyed by member number. */
  readonly reservations = new SortedTable<Reservation>(shape.record({ bytes: number, untilMs: shape.real }))
  /** The members of each group, keyed by group name. */
  readonly groups = new SortedTable<readonly number[]>(shape.list(number, GROUP_MEMBERS_COUNT_MAX))
  /** Unfinished S3 uploads, keyed by id, and their parts, keyed by `id/number`. */
  readonly multiparts = new SortedTable<Multipart>(multipartShape)
  readonly parts = new SortedTable<Part>(partShape)
  readonly mounts = new MountRows()
  readonly history = new HistoryRows<Inode>(inodeShape)
  /** The names in `lifetimes` whose deletion waits for a pin or a writer, with the time at which they were found expired. */
  readonly overdue = new SortedTable<number>(number)
  /** When the catalog was dissolved, in a single row with the empty key. */
  readonly dissolved = new SortedTable<number>(number)
  /** The copies in archives, keyed by map number. */
  readonly archived = new SortedTable<ArchiveCopy>(archiveCopy)
  /** What merges have left for people to resolve, keyed by `idKey`. */
  readonly conflicts = new SortedTable<ConflictRow>(conflictRow)
  readonly grants = new GrantRows()
  /** The removed volumes that can be restored, by id and oldest first; see handlers/trashed-volumes.ts. */
  readonly trashed = new Map<string, Rows>()

  /** The tables in the order used by Raft snapshots. New tables must be added at the end. */
  get #all(): readonly SortedTable<any>[] {
    const { volume, inodes, entries, blocks, uploads, retired, peers, authorizations, removed } = this
    const first = [volume, inodes, entries, blocks, uploads, retired, peers, authorizations, removed]
    const timed = [...this.pins.tables, ...this.lifetimes.tables, this.reservations]
    return [
      ...first,
      this.snapshots,
      this.kept,
      this.released,
      this.locks,
      ...timed,
      this.groups,
      this.multiparts,
      this.parts,
      ...this.mounts.tables,
      ...this.history.tables,
      this.overdue,
      this.dissolved,
      this.mounts.readLeases,
      this.archived,
      this.conflicts,
      this.mounts.writers,
      ...this.grants.tables,
    ]
  }

  /** The tables that belong to the volume. The others belong to its name. */
  get #ofVolume(): readonly SortedTable<any>[] {
    const ofName = [this.authorizations, this.removed, ...this.grants.tables]
    return this.#all.filter((table) => !ofName.includes(table))
  }

  /** Deletes all rows that belong to the volume. */
  clear(): void {
    for (const table of this.#ofVolume) table.clear()
    this.past.clear()
  }

  /** Exchanges the rows that belong to the volume, in constant time. */
  swapVolume(other: Rows): void {
    const others = other.#ofVolume
    for (const [at, table] of this.#ofVolume.entries()) table.swap(others[at]!)
    this.past.swap(other.past)
  }

  snapshot(): Iterable<DefinedValue> {
    const drawings = this.#all.map((table) => table.snapshot())
    const keys = [...this.snapshots.entriesFrom('')].map(([key]) => key)
    const past = this.past.snapshot(keys, this)
    const trashed = [...this.trashed].map(([id, rows]) => [id, rows.snapshot()] as const)
    return (function* () {
      for (const [table, drawing] of drawings.entries()) for (const rows of drawing) yield { table, rows }
      yield* past
      for (const [id, chunks] of trashed) for (const chunk of chunks) yield { trashed: id, chunk }
    })()
  }

  restore(): (chunk: DefinedValue) => void {
    const takers = this.#all.map((table) => table.restore())
    const takePast = this.past.restore(this)
    const readTable = shape.record({
      table: shape.optional(shape.integer(0, takers.length - 1)),
      trashed: shape.optional(text),
    })
    const loaders = new Map<string, (chunk: DefinedValue) => void>()
    this.trashed.clear()
    return (chunk) => {
      const { table, trashed } = readTable(chunk, 'chunk')
      if (trashed !== undefined) {
        if (!loaders.has(trashed)) {
          const rows = new Rows()
          this.trashed.set(trashed, rows)
          loaders.set(trashed, rows.restore())
        }
        loaders.get(trashed)!((chunk as { readonly chunk: DefinedValue }).chunk)
      } else if (table === undefined) takePast(chunk)
      else takers[table]!((chunk as { readonly rows: DefinedValue }).rows)
    }
  }
}

export function blockKey(map: number, block: number): string {
  return `${map}/${String(block).padStart(BLOCK_DIGITS, '0')}`
}

/** The width of a block number in a key. It is enough for very large files: 1 PB has about 4 million blocks. */
const BLOCK_DIGITS = 8
