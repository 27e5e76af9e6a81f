import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { PATH_CHARS_MAX, place } from './message-parts.ts'
import { CHANGE_KINDS } from './history-rows.ts'

/** The messages of the trash and the change log. */

export const UNDELETED_COUNT_MAX = 128
const PAGE_COUNT_MAX = 1_024

const number = shape.integer()
const path = shape.text(PATH_CHARS_MAX)
const word = shape.text(255)
const type = shape.oneOf('file', 'directory', 'link')

const ids = shape.list(number, UNDELETED_COUNT_MAX)

export const historyCommands = {
  /**
   * Restores entries of the trash that were at or below `place`. Each succeeds or fails by itself. With `to`, copies them
   * to that path instead. With `movesAside`, an entry that is in the way gets another name.
   */
  undelete: shape.record({
    by: shape.peerId,
    atMs: number,
    place,
    to: shape.optional(place),
    ids,
    movesAside: shape.boolean,
  }),
  /** Deletes entries of the trash for good. Each succeeds or fails by itself. */
  'purge-trash': shape.record({ by: shape.peerId, atMs: number, place, ids }),
  /**
   * Gives up the sending store's copies of entries of the trash. An entry that would lose its last copy is evicted or,
   * with `keepsLast`, left as it is.
   */
  'release-trash': shape.record({ by: shape.peerId, atMs: number, id: word, ids, keepsLast: shape.boolean }),
}

export const historyQueries = {
  /** Lists the trash at and below a path, by path and then newest first, starting at the previous reply's `next`. */
  trash: shape.record({ by: shape.peerId, path, from: path }),
  /** Lists the changes at and below a path since a cursor. Without one, returns only the current cursor. */
  changes: shape.record({ by: shape.peerId, path, cursor: shape.optional(word) }),
  /** Lists what uses the sending store's objects, starting at the previous reply's `next`. */
  uses: shape.record({ from: word }),
}

const trashEntry = shape.record({
  id: number,
  path,
  type,
  inode: number,
  sizeBytes: number,
  reason: shape.oneOf('removed', 'overwritten'),
  atMs: number,
  groupMs: number,
  /** The type of the entry that has this path now. */
  currentType: shape.optional(type),
  remover: shape.optional(number),
  /** The serial number of the last write. It can be compared with the ids of entries. */
  version: number,
  /** The time between the last change and the deletion. */
  idleMs: number,
  /** The path of the SQLite database whose journal this is, going by its name. */
  database: shape.optional(path),
})
export type TrashEntry = ShapeOf<typeof trashEntry>

const event = shape.record({
  cursor: word,
  kind: shape.oneOf(...CHANGE_KINDS),
  path,
  from: shape.optional(path),
  type,
  atMs: number,
})
export type ChangeEvent = ShapeOf<typeof event>

/** Some of a store's objects that have the same use. Trash has one item for each entry. */
const objectUse = shape.record({
  use: shape.oneOf('live', 'snapshot', 'trash'),
  entry: shape.optional(shape.record({ id: number, ageMs: number })),
  prefixes: shape.list(number, 4 * PAGE_COUNT_MAX),
  sizes: shape.list(number, 4 * PAGE_COUNT_MAX),
})
export type ObjectUse = ShapeOf<typeof objectUse>

/** `path` is the requested one without symbolic links. */
export const historyReplies = {
  trash: shape.record({
    path,
    entries: shape.list(trashEntry, PAGE_COUNT_MAX),
    next: shape.optional(path),
    /** The group time at which the newest entry that has since been evicted was deleted. */
    evictedMs: shape.optional(number),
  }),
  uses: shape.record({ id: word, uses: shape.list(objectUse, PAGE_COUNT_MAX), next: shape.optional(word) }),
  /** For each id, an error code, or the new name of any entry that was in the way and whether it lost mode bits. */
  undeleted: shape.record({
    outcomes: shape.list(
      shape.record({
        code: shape.optional(word),
        aside: shape.optional(word),
        isNarrowed: shape.optional(shape.boolean),
      }),
      UNDELETED_COUNT_MAX,
    ),
  }),
  changes: shape.record({ path, events: shape.list(event, PAGE_COUNT_MAX), cursor: word, hasMore: shape.boolean }),
}
