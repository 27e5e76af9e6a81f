import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { PATH_BYTES_MAX } from './path.ts'

/** The rows and messages of the conflicts that merges leave for people to resolve; see handlers/conflict-commands.ts. */

/** How many conflicts a volume lists. One more takes the place of its member's oldest, whose files stay. */
export const CONFLICTS_COUNT_MAX = 1_000
export const CONFLICT_ID_CHARS_MAX = 32

/**
 * - `changed`: both sides changed the path, and the copy has the merged side's version.
 * - `displaced`: the merged side gave the path to another entry, and the copy has the grid's version.
 * - `removed`: the merged side removed the file, which stays because the grid has changed it.
 * - `restored`: the grid removed the entry, which is back because the merged side has changed it.
 * - `closed`: the member may no longer reach or write the file that they changed, and the copy is private.
 * - `unmoved`: the member may no longer make their rename, so the entry stays at the path.
 * - `permissions`: both sides changed them, and the entry has only those that both allow.
 */
export const CONFLICT_KINDS = [
  'changed',
  'displaced',
  'removed',
  'restored',
  'closed',
  'unmoved',
  'permissions',
] as const
export type ConflictKind = (typeof CONFLICT_KINDS)[number]

/** `current` is the version at the conflict's path. `other` is the copy or, if there is none, the removal. */
export const CONFLICT_CHOICES = ['current', 'other', 'both'] as const
export type ConflictChoice = (typeof CONFLICT_CHOICES)[number]

const number = shape.integer()
const path = shape.text(PATH_BYTES_MAX)
const name = shape.text(255)
const id = shape.text(CONFLICT_ID_CHARS_MAX)
const common = { kind: shape.oneOf(...CONFLICT_KINDS), machine: name, atMs: number }

export const conflictRow = shape.record({
  ...common,
  /** The path at the time of the merge. The conflict follows its directory. */
  path,
  directory: number,
  /** Empty for the root. */
  name,
  /** The name of the other version, in the same directory. */
  copy: shape.optional(name),
  /** The authors of the merged side's change and of the grid's. */
  merger: number,
  author: number,
})
export type ConflictRow = ShapeOf<typeof conflictRow>

const version = shape.record({
  path,
  type: shape.oneOf('file', 'directory', 'link'),
  sizeBytes: number,
  modifiedMs: number,
  author: shape.peerId,
})
export type ConflictVersion = ShapeOf<typeof version>

const conflict = shape.record({
  ...common,
  /** Changes whenever one of the versions does. */
  id,
  path,
  members: shape.list(shape.peerId, 2),
  current: shape.optional(version),
  other: shape.optional(version),
})
export type Conflict = ShapeOf<typeof conflict>

export const conflictCommands = {
  /** Records a conflict at a path. The leader sets `author`. */
  'add-conflict': shape.record({
    ...common,
    by: shape.peerId,
    place: shape.record({ path }),
    copy: shape.optional(name),
    author: shape.optional(shape.peerId),
  }),
  /** Moves the version that is not kept to the trash. Fails with `ESTALE` if a version has changed since `id` was listed. */
  'resolve-conflict': shape.record({ by: shape.peerId, atMs: number, id, keep: shape.oneOf(...CONFLICT_CHOICES) }),
}

export const conflictQueries = {
  /** Lists the conflicts that a member may see, oldest first, starting at the previous reply's `next`. */
  conflicts: shape.record({ by: shape.peerId, from: id }),
  /** Counts them. Any node may ask, as any member can read another's `roost status`. */
  'conflict-count': shape.record({ member: shape.peerId }),
}

export const conflictReplies = {
  conflicts: shape.record({ conflicts: shape.list(conflict, CONFLICTS_COUNT_MAX), next: shape.optional(id) }),
  'conflict-count': shape.record({ count: number }),
}
