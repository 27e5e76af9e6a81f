import { shape, type Shape, type ShapeOf } from '../../../../overlay/index.ts'

/**
 * The rows and messages with which a catalog serves as an S3 bucket. A key is a path without the leading slash. One
 * that ends with a slash names a directory.
 */

export const PARTS_COUNT_MAX = 10_000
export const NOTE_DETAILS_CHARS_MAX = 8_192
const PAGE_COUNT_MAX = 1_024

const number = shape.integer()
const optionalNumber = shape.optional(number)
const key = shape.text(8_192)
const tag = shape.text(256)
const details = shape.text(NOTE_DETAILS_CHARS_MAX)
/** The mode of the file that is being copied. Other new files get 644. */
const sourceMode = shape.optional(shape.integer(0, 0o777))
const partNumber = shape.integer(1, PARTS_COUNT_MAX)

/**
 * What the S3 gateway records about one version of a file: its entity tag, and its checksum and metadata. The catalog
 * does not interpret the note, and drops it when the contents change. `parts` has the sizes and checksums of a
 * multipart object's parts.
 */
export const noteShape = shape.record({ tag, details: shape.optional(details), parts: shape.optional(details) })
export type Note = ShapeOf<typeof noteShape>

/** The name of a volume's bucket, if that is not a valid volume name. */
export const bucketName = shape.optional(shape.text(63))

export const multipartShape = shape.record({
  key,
  by: number,
  details,
  /** The Unix time of the start. `activeMs` is the group time of the latest part. */
  startedMs: number,
  activeMs: shape.real,
  /** Changes with every part. */
  version: number,
  /** The total size of the parts. */
  sizeBytes: number,
  /** The mode bits that the sources of all copied parts have. */
  mode: optionalNumber,
})
export type Multipart = ShapeOf<typeof multipartShape>

export const partShape = shape.record({ number: partNumber, map: number, sizeBytes: number, changedMs: number, tag })
export type Part = ShapeOf<typeof partShape>

/** Reports whether a key corresponds to exactly one path. */
export function isKeyPath(text: string): boolean {
  return text !== '' && !/(^|\/)(\/|\.\.?(\/|$))/.test(text)
}

/** Returns the commands. `data` describes uploaded chunks, as in `write`. */
export function bucketCommands<Data extends object>(data: Shape<Data>) {
  const by = { by: shape.peerId, atMs: number }
  return {
    /** Atomically creates missing directories, writes a file, sets its note, and ends the multipart `upload`. */
    'put-key': shape.record({
      ...by,
      key,
      sizeBytes: number,
      source: shape.union({
        data,
        /** Shares the chunks of a file that has this version. */
        copy: shape.record({ key, version: number }),
        /** Joins parts of `upload`, which must have this version. Bit N of `chosen` selects part N. */
        parts: shape.record({ version: number, chosen: shape.bytes(PARTS_COUNT_MAX / 8 + 1) }),
      }),
      note: noteShape,
      mode: sourceMode,
      modifiedMs: optionalNumber,
      ifVersion: optionalNumber,
      upload: optionalNumber,
    }),
    /** Deletes a key if it exists. */
    'delete-key': shape.record({ ...by, key, ifVersion: optionalNumber }),
    'start-multipart': shape.record({ ...by, key, details }),
    'put-part': shape.record({
      ...by,
      key,
      upload: number,
      number: partNumber,
      sizeBytes: number,
      data,
      tag,
      mode: sourceMode,
    }),
    'abort-multipart': shape.record({ ...by, key, upload: number }),
  }
}

export const bucketQueries = {
  /** Lists up to `count` keys and common prefixes that sort after `after`. An empty `delimiter` groups nothing. */
  keys: shape.record({
    by: shape.peerId,
    prefix: key,
    delimiter: key,
    after: key,
    count: shape.integer(1, PAGE_COUNT_MAX),
    hasOwners: shape.optional(shape.boolean),
  }),
  /** Opens a key, or a part of an upload to it, like `open`. A directory reads as an empty file. */
  'open-key': shape.record({
    by: shape.peerId,
    key,
    part: shape.optional(shape.record({ upload: number, number: partNumber })),
    /** Set if the contents will not be read, so that they may be in an archive. */
    isStat: shape.optional(shape.boolean),
  }),
  /** Fails if a `put-key` of this size would fail now. */
  'key-writable': shape.record({ by: shape.peerId, key, sizeBytes: number }),
  /** Lists the multipart uploads that the member may continue, starting after the id `after`. */
  multiparts: shape.record({ by: shape.peerId, prefix: key, after: number }),
  parts: shape.record({ by: shape.peerId, key, upload: number, after: shape.integer(0, PARTS_COUNT_MAX) }),
}

/** A key, or without `file` a common prefix. */
const listedKey = shape.record({
  key,
  file: shape.optional(
    shape.record({
      sizeBytes: number,
      changedMs: number,
      version: number,
      tag: shape.optional(tag),
      owner: shape.optional(shape.peerId),
    }),
  ),
})
export type ListedKey = ShapeOf<typeof listedKey>

export const bucketReplies = {
  /** `next` is the `after` of the next page, if there is one. */
  keys: shape.record({ keys: shape.list(listedKey, PAGE_COUNT_MAX), next: shape.optional(key) }),
  multipart: shape.record({ upload: number }),
  multiparts: shape.record({
    uploads: shape.list(shape.record({ upload: number, key, startedMs: number }), PAGE_COUNT_MAX),
    isComplete: shape.boolean,
  }),
  parts: shape.record({
    details,
    version: number,
    parts: shape.list(partShape, PAGE_COUNT_MAX),
    isComplete: shape.boolean,
  }),
}
