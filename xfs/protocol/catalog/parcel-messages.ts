import { shape } from '../../../overlay/index.ts'
import { PARCELLED_BYTES_MAX, PARCELLED_COUNT_MAX } from '../parcel.ts'
import { noteShape } from './bucket/index.ts'
import { PATH_CHARS_MAX } from './message-parts.ts'
import { COPIES_COUNT_MAX } from './policy.ts'
import { hash } from './rows.ts'

/** The messages that write and read many small files at once; see ../parcel.ts. */

const number = shape.integer()
const mode = shape.integer(0, 0o7777)

export const parcelCommands = {
  /**
   * Creates or replaces small files, each as `write` would. A file that fails does not stop the others. Each store has
   * signed for the distinct objects of all files, in order. An empty file has an empty hash.
   */
  'write-files': shape.record({
    by: shape.peerId,
    atMs: number,
    files: shape.list(
      shape.record({
        path: shape.text(PATH_CHARS_MAX),
        mode,
        modifiedMs: number,
        sizeBytes: shape.integer(0, PARCELLED_BYTES_MAX),
        hash,
        /** Makes it an S3 key, which is written as `put-key` would. The path is the key after a slash. */
        note: shape.optional(noteShape),
      }),
      PARCELLED_COUNT_MAX,
    ),
    receipts: shape.list(shape.record({ store: shape.peerId, signature: shape.bytes(64) }), COPIES_COUNT_MAX),
    fence: shape.optional(number),
  }),
}

export const parcelQueries = {
  /** Returns a `block` with the extent of each small file that has this version. Any other has an empty hash. */
  'open-files': shape.record({
    by: shape.peerId,
    files: shape.list(shape.record({ path: shape.text(PATH_CHARS_MAX), version: number }), PARCELLED_COUNT_MAX),
  }),
}

export const parcelReplies = {
  /** For each file, the mode that it now has and whether it has an ACL. A file that was not written has neither. */
  'written-files': shape.record({
    files: shape.list(shape.record({ mode: shape.optional(mode) }), PARCELLED_COUNT_MAX),
  }),
}
