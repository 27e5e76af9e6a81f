import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { defaultAccess, memberRights } from './access.ts'
import { noteShape } from './bucket/index.ts'
import { groupName } from './member-groups.ts'
import { PATH_CHARS_MAX, place } from './message-parts.ts'
import { attributes, TARGET_CHARS_MAX, unixShape } from './rows.ts'

/** The commands with which a branch of a volume is merged; see ../merge/. */

const number = shape.integer()
const by = { by: shape.peerId, atMs: number }

/** The most names that change together: a database, its write-ahead log and its journal. */
const STEPS_COUNT_MAX = 3

const access = shape.record({
  mode: shape.integer(0, 0o7777),
  owner: shape.peerId,
  group: shape.optional(groupName),
  members: shape.optional(memberRights),
  defaults: shape.optional(defaultAccess),
})
/** All that decides who may use an entry. */
export type EntryAccess = ShapeOf<typeof access>

const metadata = {
  access: shape.optional(access),
  attributes: shape.optional(attributes),
  modifiedMs: shape.optional(number),
}
/** `map` is an upload with all of the file's extents. An empty file has none. */
const contents = { map: shape.optional(number), sizeBytes: number, note: shape.optional(noteShape) }

const action = shape.union({
  keep: shape.record({}),
  remove: shape.record({}),
  set: shape.record(metadata),
  /** Renames the entry `from`, on condition that it has this inode number. It must be the command's only step. */
  move: shape.record({ inode: number }),
  /** Like `move`, but makes a hard link. */
  link: shape.record({ inode: number }),
  /** Replaces the contents of a file. */
  write: shape.record({ ...metadata, ...contents }),
  /** Creates an entry, in place of any that has the name. */
  create: shape.record({
    ...metadata,
    ...contents,
    access,
    kind: shape.oneOf('file', 'directory', 'link'),
    target: shape.optional(shape.text(TARGET_CHARS_MAX)),
    unix: shape.optional(unixShape),
  }),
})
export type MergeAction = ShapeOf<typeof action>

const step = shape.record({
  place,
  /** The entry that the sender has compared. Without it, the name must be free. */
  seen: shape.optional(shape.record({ inode: number, version: number, changedMs: number })),
  from: shape.optional(place),
  action,
})
export type MergeStep = ShapeOf<typeof step>

/** The most set-aside replicas of one group whose merges are remembered. */
export const MERGED_COUNT_MAX = 16

const path = shape.text(PATH_CHARS_MAX)
const source = shape.text(128)
const logEnd = { lastIndex: shape.integer(), lastTerm: shape.integer() }

export const mergeQueries = {
  /** Lists the ends of the logs of the set-aside group `source` that have been merged. */
  merged: shape.record({ source }),
  /** Finds the present path of an inode that the member has known under `knownPath`. */
  locate: shape.record({ by: shape.peerId, inode: number, knownPath: path }),
}

export const mergeReplies = {
  merged: shape.record({ ends: shape.list(shape.record(logEnd), MERGED_COUNT_MAX) }),
  /** Has no path if the member could not find one by listing directories. */
  location: shape.record({ exists: shape.boolean, path: shape.optional(path) }),
}

export const mergeCommands = {
  /** Records that a replica of the set-aside group `source` has been merged, so that no other repeats its changes. */
  'end-merge': shape.record({ ...by, source, ...logEnd }),
  /** Authorises the sending node to act for the volume's owner, `by`, if it had a replica before a rebuild. */
  'begin-merge': shape.record(by),
  /**
   * Changes some names in the directory with this inode number, either all or none. Fails with `ESTALE` if one is no
   * longer as it was seen, and with `EAGAIN` if it would replace or remove anything while one is locked.
   */
  merge: shape.record({ ...by, directory: number, changes: shape.list(step, STEPS_COUNT_MAX) }),
}
