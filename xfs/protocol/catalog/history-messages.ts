import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { PATH_CHARS_MAX, place } from './message-parts.ts'
import { CHANGE_KINDS } from './history-rows.ts'

/** The messages of the trash and the change log. They need catalog format 4. */

export const UNDELETED_COUNT_MAX = 128
const PAGE_COUNT_MAX = 1_024

const number = shape.integer()
const path = shape.text(PATH_CHARS_MAX)
const word = shape.text(255)
const type = shape.oneOf('file', 'directory', 'link')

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
    ids: shape.list(number, UNDELETED_COUNT_MAX),
    movesAside: shape.boolean,
  }),
}

export const historyQueries = {
  /** Lists the trash at and below a path, by path and then newest first, starting at the previous reply's `next`. */
  trash: shape.record({ by: shape.peerId, path, from: path }),
  /** Lists the changes at and below a path since a cursor. Without one, returns only the current cursor. */
  changes: shape.record({ by: shape.peerId, path, cursor: shape.optional(word) }),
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

/** `path` is the requested one without symbolic links. */
export const historyReplies = {
  trash: shape.record({
    path,
    entries: shape.list(trashEntry, PAGE_COUNT_MAX),
    next: shape.optional(path),
    /** The group time at which the newest entry that has since been evicted was deleted. */
    evictedMs: shape.optional(number),
  }),
  /** For each id, an error code, or the new name of the entry that was in the way, or neither. */
  undeleted: shape.record({
    outcomes: shape.list(
      shape.record({ code: shape.optional(word), aside: shape.optional(word) }),
      UNDELETED_COUNT_MAX,
    ),
  }),
  changes: shape.record({ path, events: shape.list(event, PAGE_COUNT_MAX), cursor: word, hasMore: shape.boolean }),
}
