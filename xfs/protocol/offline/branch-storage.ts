import { shape, type DefinedValue, type ShapeOf } from '../../../overlay/index.ts'
import { catalogCommand, CONFLICTS_COUNT_MAX, PATH_CHARS_MAX, signedAuthorizationShape } from '../catalog/index.ts'
import type { VolumeId } from '../objects.ts'

/** What a node stores about its offline work, and the port through which it does so. */

/** How many inodes keep their offline numbers. The oldest are forgotten. */
export const ALIASES_COUNT_MAX = 100_000

const number = shape.integer()
const path = shape.text(2 * PATH_CHARS_MAX)

export const branchHeader = shape.record({
  volume: shape.text(64),
  /** When the node went offline, in Unix time. */
  sinceMs: number,
  /** The group time, which does not advance in a branch as in any group without a leader. */
  groupMs: number,
  /** Where the branch's own numbers start. */
  firstInode: number,
  firstSerial: number,
  /** The last version that is known to be committed. The base may have later ones that never will be. */
  committedSerial: shape.optional(number),
})
export type BranchHeader = ShapeOf<typeof branchHeader>

/** `word` lets the node merge for the member even if its authorisation expires while it is away. */
export const branchRecord = shape.record({ command: catalogCommand, word: shape.optional(signedAuthorizationShape) })
export type BranchRecord = ShapeOf<typeof branchRecord>

const identity = shape.record({ inode: number, version: number, generation: shape.optional(number) })
export type Identity = ShapeOf<typeof identity>
const alias = shape.record({ shown: identity, actual: identity })
export type Alias = ShapeOf<typeof alias>

const formerConflict = shape.record({
  path,
  /** The copy with this machine's version. A conflict with a removal may have none. */
  savedAs: shape.optional(path),
  /** Where the file was removed, if it stays because the other side has changed it. */
  removed: shape.optional(shape.oneOf('here', 'elsewhere')),
  atMs: number,
})
export type FormerConflict = ShapeOf<typeof formerConflict>

/** What remains of a volume's merged branches. */
export const mergedState = shape.record({
  aliases: shape.list(alias, ALIASES_COUNT_MAX),
  /** What an earlier release has stored here. They stay until the volume lists them. */
  conflicts: shape.list(formerConflict, CONFLICTS_COUNT_MAX),
})
export type MergedState = ShapeOf<typeof mergedState>

export interface StoredBranch {
  readonly header: BranchHeader
  /** The catalog's snapshot. */
  readonly base: readonly DefinedValue[]
  readonly records: readonly BranchRecord[]
}

export interface StoredOfflineWork {
  readonly branches: readonly StoredBranch[]
  readonly merged: ReadonlyMap<VolumeId, MergedState>
}

/** Stored work that cannot be read, and is kept until a person deletes it. */
export interface DamagedWork {
  readonly volume: VolumeId
  readonly path: string
  readonly reason: string
}

/** A file that the grid has refused. */
export interface RefusedFile {
  readonly volume: string
  readonly path: string
  readonly reason: string
  /** Is the same if a merge is repeated. */
  readonly id: string
  readonly parts: Iterable<RefusedPart> | AsyncIterable<RefusedPart>
}

/** Bytes of a refused file, or only their number if they cannot be read. */
export type RefusedPart = { readonly at: number } & ({ readonly bytes: Uint8Array } | { readonly missingBytes: number })

/** Each change is durable once its promise resolves. Calls for one volume do not overlap. */
export interface BranchStorage {
  load(): Promise<StoredOfflineWork>
  listDamaged(): readonly DamagedWork[]
  /** Stores a new branch, or nothing. */
  create(branch: StoredBranch): Promise<void>
  /** Adds records. After a failure, a later call behaves as if the failed one had not been made. */
  append(volume: VolumeId, records: readonly BranchRecord[]): Promise<void>
  remove(volume: VolumeId): Promise<void>
  saveMerged(volume: VolumeId, state: MergedState): Promise<void>
  /** Keeps a file outside the grid, where its user will find it. */
  recover(file: RefusedFile): Promise<void>
}
