import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { attested, ATTESTED_COUNT_MAX, located, PATH_CHARS_MAX, place } from './message-parts.ts'
import { archiveCopyFields, TARGET_CHARS_MAX } from './rows.ts'

/** The messages of archive storage; see handlers/archive-commands.ts. */

/** The maximum number of files in one `archive` command. */
export const ARCHIVED_COUNT_MAX = 100

const number = shape.integer()
const by = { by: shape.peerId, atMs: number }
const path = shape.text(PATH_CHARS_MAX)
const key = shape.bytes(32)
const { archive, ...inBundle } = archiveCopyFields
const copy = shape.record({ ...archiveCopyFields, node: shape.peerId, isFreed: shape.optional(shape.boolean) })

export const archiveCommands = {
  /**
   * Records the verified copies in one of the sending node's archives, and with `frees` gives up the files' objects.
   * `place` selects the current tree or a snapshot.
   */
  archive: shape.record({
    ...by,
    place,
    archive,
    frees: shape.boolean,
    files: shape.list(shape.record({ inode: number, map: number, ...inBundle }), ARCHIVED_COUNT_MAX),
  }),
  /** Gives freed maps their objects back. `chunks` places each extent, and `finished` lists the maps that are complete. */
  unarchive: shape.record({
    ...by,
    chunks: shape.list(shape.record({ map: number, index: number }), ATTESTED_COUNT_MAX),
    ...attested,
    finished: shape.list(number, ATTESTED_COUNT_MAX),
  }),
}

export const archiveQueries = {
  /** Lists a path recursively. With `isFreedOnly`, lists only freed files, and follows links to them. */
  'archive-list': shape.record({ by: shape.peerId, place, after: path, isFreedOnly: shape.boolean }),
  /** Like `block`, but also for a freed map, whose extents have no stores. */
  'archive-block': shape.record({ map: number, key, block: number }),
}

const listed = shape.record({
  /** The absolute path, without symbolic links. */
  path,
  inode: number,
  type: shape.oneOf('file', 'directory', 'link'),
  mode: number,
  sizeBytes: number,
  modifiedMs: number,
  target: shape.optional(shape.text(TARGET_CHARS_MAX)),
  isOwned: shape.boolean,
  /** Whether the member may not read this file or list this directory. */
  isClosed: shape.boolean,
  contents: shape.optional(shape.record({ map: number, key })),
  copy: shape.optional(copy),
})
export type ArchiveEntry = ShapeOf<typeof listed>

export const archiveReplies = {
  'archive-list': shape.record({ entries: shape.list(listed, 1_024), next: shape.optional(path) }),
  'archive-block': shape.record({ ...located, copy: shape.optional(copy) }),
  /** What happened to each file. `snapshot`, `pinned` and `locked` mean that it was not freed. */
  archived: shape.record({
    outcomes: shape.list(shape.oneOf('done', 'changed', 'foreign', 'snapshot', 'pinned', 'locked'), ARCHIVED_COUNT_MAX),
  }),
}
