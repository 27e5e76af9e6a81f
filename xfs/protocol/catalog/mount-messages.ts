import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { located, PATH_CHARS_MAX, placed } from './message-parts.ts'
import { ATTRIBUTE_NAME_CHARS_MAX, attributes, ATTRIBUTES_COUNT_MAX, TARGET_CHARS_MAX } from './rows.ts'
import { MOUNT_CHANGES_COUNT_MAX, outcomes, WRITING_COUNT_MAX } from './mount-sessions.ts'

/** The messages that mounts exchange with a catalog. See docs/design/storage.md. */

/** The file type bits of a mode, as in stat(2). */
export const FILE_TYPE = { mask: 0o170000, file: 0o100000, directory: 0o040000, link: 0o120000 } as const

const number = shape.integer()
const optionalNumber = shape.optional(number)
const id = shape.optional(shape.integer(0, 2 ** 32 - 1))
const flag = shape.optional(shape.boolean)
const text = shape.text(TARGET_CHARS_MAX)
const typedMode = shape.integer(0, 0o177777)

/** A `Place` with the key of its inode; see handlers/inode-access.ts. */
const place = shape.record({ at: optionalNumber, path: shape.text(PATH_CHARS_MAX), key: optionalNumber })
export type MountPlace = ShapeOf<typeof place>

export const metadata = shape.record({
  mode: shape.optional(shape.integer(0, 0o7777)),
  uid: id,
  gid: id,
  modifiedMs: optionalNumber,
  accessedMs: optionalNumber,
})
export type Metadata = ShapeOf<typeof metadata>

const range = { handle: number, from: number, until: number }
const lock = { ...range, isExclusive: shape.boolean }

/** `atMs` is when the program made the change. `keep` is an open file, which must outlive its last name. */
export const change = shape.union({
  /** `inode` is one of the numbers that `delegate` has reserved. */
  create: shape.record({
    place,
    atMs: number,
    mode: typedMode,
    inode: optionalNumber,
    target: shape.optional(text),
    uid: id,
    gid: id,
    device: id,
    /** The file appears with these contents, or not at all. */
    contents: shape.optional(shape.record({ sizeBytes: number, ...placed, untilMs: number, metadata })),
  }),
  link: shape.record({ from: place, to: place }),
  rename: shape.record({ from: place, to: place, isExclusive: shape.boolean, keep: optionalNumber }),
  /** `remover` identifies the calling process, or is 0 for a program's own scratch file. */
  remove: shape.record({ place, isDirectory: shape.boolean, keep: optionalNumber, remover: optionalNumber }),
  /** Deletes a file that was kept. */
  drop: shape.record({ inode: number }),
  set: shape.record({ place, atMs: number, metadata }),
  'set-attributes': shape.record({
    place,
    given: attributes,
    gone: shape.list(shape.text(ATTRIBUTE_NAME_CHARS_MAX), ATTRIBUTES_COUNT_MAX),
  }),
  /** After `untilMs`, by the sender's clock, stores may have collected the chunks. */
  draft: shape.record({ map: optionalNumber, ...placed, untilMs: number }),
  abandon: shape.record({ map: number }),
  /** Its outcome is the file's new version. */
  amend: shape.record({
    place,
    atMs: number,
    keptBytes: number,
    sizeBytes: number,
    map: optionalNumber,
    ...placed,
    ifVersion: number,
    untilMs: number,
    handle: optionalNumber,
    metadata,
    /** Makes it fail with `EAGAIN` while another mount has its turn; see handlers/mount-leases.ts. */
    isAppend: flag,
  }),
  /** Adds `bytes` of the quotas to the mount's allowance, and up to `spareBytes` more. Its writes use that first. */
  'take-space': shape.record({ bytes: number, spareBytes: number }),
  'return-space': shape.record({}),
  lock: shape.record({ place, ...lock, isMore: shape.boolean, isOnDirectory: flag }),
  unlock: shape.record({ inode: number, ...range }),
  'renew-locks': shape.record({ inode: number, handle: number }),
  /** Reserves inode numbers, and leases those inodes to this mount alone. Its outcome is the first number. */
  delegate: shape.record({}),
  /** Ends the delegation. The numbers from `unusedFrom` on were never shown to a program. */
  undelegate: shape.record({ unusedFrom: number }),
  /** Takes or renews a read lease; see read-leases.ts. Its outcome is 0 if none is available. */
  'lease-reads': shape.record({}),
  'return-reads': shape.record({}),
  /** Reports all files that the mount has open for writing; see handlers/writers.ts. */
  writing: shape.record({ inodes: shape.list(number, WRITING_COUNT_MAX) }),
  /** Does nothing, but like any change extends the session and its delegation. */
  renew: shape.record({}),
  unmount: shape.record({}),
})
export type MountChange = ShapeOf<typeof change>

/** Returns the time after which the chunks that a change brings are too old to commit. */
export function deadlineOf(one: MountChange): number {
  if (one.type === 'create') return one.contents?.untilMs ?? Infinity
  return 'untilMs' in one ? one.untilMs : Infinity
}

/** Identifies a mount. The volume's id keeps it from using inode numbers in a later volume with the same name. */
const sender = { volume: shape.text(64), mount: number }

/** Changes that succeed or fail one by one. A batch that is sent again with its `sequence` is not applied again. */
export const mountBatch = {
  ...sender,
  sequence: shape.integer(1),
  changes: shape.list(change, MOUNT_CHANGES_COUNT_MAX),
}

const aspect = shape.union({
  stat: shape.record({ isFollowed: flag }),
  /** A link's target, the extended attributes, the group and the ACLs. */
  details: shape.record({}),
  /** With `hasContents`, entries come with the maps of the small files that the member may read. */
  list: shape.record({ after: text, hasContents: flag }),
  /**
   * Checks permissions and returns the map. Fails with `ESTALE` if `name` no longer leads to this file. With
   * `keepsContents`, also fails if the file is only in an archive.
   */
  open: shape.record({
    isRead: shape.boolean,
    isWrite: shape.boolean,
    name: shape.optional(place),
    keepsContents: shape.boolean,
  }),
  conflict: shape.record(lock),
})
export type Aspect = ShapeOf<typeof aspect>

/**
 * Reads one aspect of an inode. `tree` is `/.snap` or a snapshot in it, and defaults to the current tree. `route` is a
 * path that the mount has cached, to be resolved as well.
 */
export const mountQuery = { ...sender, tree: shape.optional(text), place, aspect, route: shape.optional(place) }

const stat = shape.record({
  inode: number,
  mode: typedMode,
  linksCount: number,
  sizeBytes: number,
  modifiedMs: number,
  changedMs: number,
  accessedMs: optionalNumber,
  version: number,
  /** Changes when the contents are replaced as a whole. */
  generation: optionalNumber,
  uid: id,
  gid: id,
  device: id,
  /** Set if the member may not change the mode. */
  isForeign: flag,
  key: optionalNumber,
  hasDefaultAcl: flag,
})
export type Stat = ShapeOf<typeof stat>
/** An upper bound on the weight of a `Stat`, for keeping a reply within its limit. */
export const STAT_WEIGHT_MAX = 312

const contents = shape.optional(shape.record({ map: number, key: shape.bytes(32), ...located }))

/** In both replies, an unchanged `serial` means that nothing in the volume has changed. */
export const mountReplies = {
  /** `stats` describes the inodes that the batch has touched, as they are after it. */
  'mount-outcomes': shape.record({
    serial: number,
    outcomes,
    stats: shape.list(stat, 4 * MOUNT_CHANGES_COUNT_MAX),
    isDelegated: shape.boolean,
    allowanceBytes: optionalNumber,
  }),
  /** `stat` is absent if the name is free. The other fields depend on the aspect. */
  'mount-view': shape.record({
    serial: number,
    stat: shape.optional(stat),
    /** The inode at the query's `route`, or 0 if there is none. */
    routeEnd: optionalNumber,
    target: shape.optional(text),
    attributes: shape.optional(attributes),
    page: shape.optional(
      shape.record({
        entries: shape.list(shape.record({ name: text, stat, contents }), 1_024),
        /** Whether the member may look up names in it. Set only on request for contents. */
        isSearchable: flag,
        isWhole: shape.boolean,
        parent: number,
      }),
    ),
    contents,
    conflict: shape.optional(shape.record({ from: number, until: number, isExclusive: shape.boolean })),
  }),
}
