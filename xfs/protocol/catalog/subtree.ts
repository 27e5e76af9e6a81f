import { shape, weigh, type ShapeOf } from '../../../overlay/index.ts'
import { defaultAccess, memberRights } from './access.ts'
import { groupName } from './member-groups.ts'
import { attributes, TARGET_CHARS_MAX } from './rows.ts'

/**
 * One page of a recursive listing, in pre-order. It is stored by column, which fits four times as many entries in a
 * reply as `list` does and is much faster to encode.
 */

/** The numbers of each entry. `type` is an index into `SUBTREE_TYPES`, and `owner` is one into the page's owners. */
export type SubtreeNumbers = [
  depth: number,
  type: number,
  owner: number,
  inode: number,
  mode: number,
  linksCount: number,
  sizeBytes: number,
  modifiedMs: number,
  version: number,
]
export const SUBTREE_NUMBERS_COUNT: SubtreeNumbers['length'] = 9

/** The contents of an `unlisted` directory are not in the page, because it is too deep or closed to the member. */
export const SUBTREE_TYPES = ['file', 'directory', 'link', 'special', 'unlisted'] as const
export const SUBTREE_DEPTH_MAX = 16
const ENTRIES_COUNT_MAX = 1_024

/** The fields that few entries have. */
const extras = shape.record({
  at: shape.integer(),
  target: shape.optional(shape.text(TARGET_CHARS_MAX)),
  group: shape.optional(groupName),
  attributes: shape.optional(attributes),
  members: shape.optional(memberRights),
  defaults: shape.optional(defaultAccess),
  damagedAt: shape.optional(shape.integer()),
})
export type SubtreeExtras = ShapeOf<typeof extras>

export const subtreePage = shape.record({
  /** The names, each followed by a slash. */
  names: shape.text(65_536),
  /** The `SubtreeNumbers` of all entries, as big-endian doubles. */
  numbers: shape.bytes(ENTRIES_COUNT_MAX * SUBTREE_NUMBERS_COUNT * 8),
  owners: shape.list(shape.peerId, ENTRIES_COUNT_MAX),
  extras: shape.list(extras, ENTRIES_COUNT_MAX),
  /** If the page ends early, the depth of the first entry that is missing. */
  nextDepth: shape.optional(shape.integer(0, SUBTREE_DEPTH_MAX)),
})
export type SubtreePage = ShapeOf<typeof subtreePage>

/** Returns an upper bound on what an entry adds to the size of a page, apart from a new owner. */
export function subtreeWeight(name: string, extra: SubtreeExtras | undefined): number {
  return SUBTREE_NUMBERS_COUNT * 8 + weigh(name) + (extra ? weigh(extra) : 0)
}
