import { volumeGrantShape, shape, VOTERS_MAX, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import { capabilityShape } from '../capability.ts'
import { parseAcknowledgement } from '../objects.ts'
import { ACCESS_COUNT_MAX, accessChange, defaultAccess, memberRights } from './access.ts'
import { healthShape } from './health.ts'
import { GROUP_MEMBERS_COUNT_MAX, groupName, GROUPS_COUNT_MAX } from './member-groups.ts'
import { PINS_COUNT_MAX } from './pins.ts'
import { COPIES_COUNT_MAX, tuning } from './policy.ts'
import { RESERVATIONS_COUNT_MAX } from './quota.ts'
import {
  ATTRIBUTE_NAME_CHARS_MAX,
  attributes,
  ATTRIBUTES_COUNT_MAX,
  BLOCK_EXTENTS_COUNT,
  extents,
  hash,
  KEY_ID_BYTES,
  SECRET_BYTES,
  TARGET_CHARS_MAX,
  type Extent,
} from './rows.ts'
import { wordShape } from './vouching.ts'

/** What a catalog is told, asked, and answers. Each command and query says for which member it is. */

const number = shape.integer()
const text = shape.text(TARGET_CHARS_MAX)
const mode = shape.integer(0, 0o7777)

/** More than a path may have, so that one that is too long is told so. */
export const PATH_CHARS_MAX = 8_192

/**
 * Where something is: a path from a directory on, the root where none is given. `/` begins at the root all the same, and an empty path is the inode
 * itself.
 */
export const place = shape.record({ at: shape.optional(number), path: shape.text(PATH_CHARS_MAX) })
export type Place = ShapeOf<typeof place>

/** Of an expression that files are looked for with. */
export const WHERE_CHARS_MAX = 8_192

/** Bytes of a file: without `until` to its end, wherever that will be. */
const range = { from: number, until: shape.optional(number) }

/** The longest pin, lifetime or reservation: ten years. */
export const RETENTION_MS_MAX = 3_650 * 86_400_000
const forMs = shape.integer(1, RETENTION_MS_MAX)

/** Who asks, and what time it is there. */
const by = { by: shape.peerId, atMs: number }

/** Stores that the objects of one block lie on: a message has each of them once, and extents their places in this list. */
export const BLOCK_STORES_COUNT_MAX = 64
const located = { stores: shape.list(shape.peerId, BLOCK_STORES_COUNT_MAX), extents }
export interface Located {
  readonly stores: readonly PeerId[]
  readonly extents: readonly Extent[]
}
/** Objects that a writer names at once: with all their signatures they fit into a command. A block has a whole number of these. */
export const ATTESTED_COUNT_MAX = 64
/** The same as a writer says it: for each extent the signatures of its stores, in their order. */
const attested = {
  ...located,
  signatures: shape.optional(shape.list(shape.list(shape.bytes(64), COPIES_COUNT_MAX), ATTESTED_COUNT_MAX)),
}
export interface Attested extends Located {
  readonly signatures?: readonly (readonly Uint8Array[])[]
}
/** The same with the places that they have in a file, counted in pieces. */
const placed = { pieces: shape.list(number, BLOCK_EXTENTS_COUNT), ...attested }

/** To one map, or to what only keepers may do: a hash. */
const key = shape.bytes(32)

const groupMembers = shape.list(shape.peerId, GROUP_MEMBERS_COUNT_MAX)

/** What changes names alone, with these fields besides. */
const naming = <Said extends Record<string, shape.Shape<any>>>(said: Said) => ({
  'make-directory': shape.record({ ...said, place, mode }),
  'make-link': shape.record({ ...said, place, target: text }),
  /** Another name for a file. */
  link: shape.record({ ...said, from: place, to: place }),
  rename: shape.record({ ...said, from: place, to: place }),
  remove: shape.record({ ...said, place, isDirectory: shape.boolean }),
})
/** Changes of one batch: others wait a millisecond or two for them. */
export const BATCH_COUNT_MAX = 100

export const catalogCommand = shape.union({
  found: shape.record({
    ...by,
    id: text,
    word: wordShape,
    secret: shape.bytes(SECRET_BYTES),
    copiesCount: shape.integer(1, COPIES_COUNT_MAX),
    quorumCount: shape.integer(1, COPIES_COUNT_MAX),
    quotaBytes: shape.optional(number),
    /** Of one whose objects are encrypted, which stays so. */
    keyId: shape.optional(shape.bytes(KEY_ID_BYTES)),
    ...tuning,
    isAttested: shape.optional(shape.boolean),
  }),
  /** Other promises from now on: copies are made, or go, after that. A quota of 0 is none. */
  'set-policy': shape.record({
    ...by,
    ...tuning,
    copiesCount: shape.optional(shape.integer(1, COPIES_COUNT_MAX)),
    quorumCount: shape.optional(shape.integer(1, COPIES_COUNT_MAX)),
    quotaBytes: shape.optional(number),
  }),
  /** The volume of this id, with all that is in it. */
  'remove-volume': shape.record({ ...by, id: text }),
  /** Capabilities that were given so far count no more. */
  revoke: shape.record(by),
  /** The node that sends this may act for `by`, who has signed for it. */
  vouch: shape.record({ ...by, word: wordShape }),
  /** The same, since `by` has lent the volume to whoever has this. */
  borrow: shape.record({ ...by, loan: volumeGrantShape }),
  ...naming(by),
  /** One after another, for the price of one commit. It fails with the first that does: those before it are done. */
  batch: shape.record({ ...by, changes: shape.list(shape.union(naming({})), BATCH_COUNT_MAX) }),
  /** A file with the same bytes, none of which move. */
  copy: shape.record({ ...by, from: place, to: place }),
  set: shape.record({
    ...by,
    place,
    mode: shape.optional(mode),
    owner: shape.optional(shape.peerId),
    /** Empty for none. */
    group: shape.optional(groupName),
    modifiedMs: shape.optional(number),
    sizeBytes: shape.optional(number),
    attributes: shape.optional(attributes),
  }),
  /** Gives something attributes, and takes others away: the rest of them stay. */
  'set-attributes': shape.record({
    ...by,
    place,
    given: attributes,
    gone: shape.list(shape.text(ATTRIBUTE_NAME_CHARS_MAX), ATTRIBUTES_COUNT_MAX),
  }),
  /** Says what single members may do, and what is new in a directory begins with: all of these changes, or none. */
  'set-access': shape.record({ ...by, place, changes: shape.list(accessChange, 2 * ACCESS_COUNT_MAX) }),
  /** Members come into a group, and others leave it. */
  'set-group': shape.record({ ...by, name: groupName, given: groupMembers, gone: groupMembers }),
  /** Another store has an object of a file too, by its signed word; and one that was lost is counted on no more, by the keepers' `key`. */
  'add-copy': shape.record({
    ...by,
    map: number,
    block: number,
    at: number,
    copy: parseAcknowledgement,
    lost: shape.optional(shape.peerId),
    key: shape.optional(key),
  }),
  /** A store need not keep an object of a file any more: as many others as the volume wants have just signed that they do. */
  'drop-copy': shape.record({
    ...by,
    map: number,
    block: number,
    at: number,
    store: shape.peerId,
    kept: shape.list(parseAcknowledgement, COPIES_COUNT_MAX),
  }),
  /** Nothing has more copies than it is to have. */
  trimmed: shape.record(by),
  /** Copies are to be spread anew; and they have been. */
  rebalance: shape.record(by),
  rebalanced: shape.record(by),
  /** The tree as it is now stays to be read under this name, and all that is in it. */
  'make-snapshot': shape.record({ ...by, name: text }),
  'remove-snapshot': shape.record({ ...by, name: text }),
  /** What is over is cleared away, more of it at once than other commands do beside what they are for. */
  tidy: shape.record(by),
  /** The next extents of a map that is being written. Without `map` the first, which make one. */
  stage: shape.record({ ...by, map: shape.optional(number), ...attested }),
  /**
   * What a file holds from now on: the extents that were staged, and these after them. Nobody ever sees a part of it. `ifVersion` is the one
   * that it must have now, 0 where it must not be there.
   */
  write: shape.record({
    ...by,
    place,
    mode,
    sizeBytes: number,
    map: shape.optional(number),
    ...attested,
    ifVersion: shape.optional(number),
  }),
  /** Pieces of a file that is to change in part, which is told later. Without `map` the first, which begin a draft. */
  draft: shape.record({ ...by, map: shape.optional(number), ...placed }),
  /**
   * Other pieces of a file: those of a draft, and these. Of what it had `keptBytes` stay, with zeros behind them, and `sizeBytes` is how long it is then. `ifVersion` is the
   * one that it must have now, 0 where it must not be there, and is made with this `mode`. `handle` says that whoever writes has locked it, and refuses it where that is over.
   */
  amend: shape.record({
    ...by,
    place,
    mode: shape.optional(mode),
    keptBytes: number,
    sizeBytes: number,
    map: shape.optional(number),
    ...placed,
    ifVersion: number,
    handle: shape.optional(number),
  }),
  /** Locks bytes of a file for a handle of the node that asks. `isMore`: it has others there, and has none where these are over. */
  lock: shape.record({
    ...by,
    place,
    handle: number,
    ...range,
    isExclusive: shape.boolean,
    isMore: shape.optional(shape.boolean),
  }),
  /** Gives them up, also of a file that is gone. */
  unlock: shape.record({ ...by, inode: number, handle: number, ...range }),
  /** The handle is still there, and wants to keep its locks. */
  'renew-locks': shape.record({ ...by, inode: number, handle: number }),
  /** A file stays as it is, with all its copies, for so long at least. */
  pin: shape.record({ ...by, place, forMs }),
  /** The member's own pin ends; `isAll`: everybody's, for who owns the file. */
  unpin: shape.record({ ...by, place, isAll: shape.boolean }),
  /** This name goes after so long; without a time, never. */
  'set-lifetime': shape.record({ ...by, place, forMs: shape.optional(forMs) }),
  /** So much of the quota is kept for a member who may write there. */
  reserve: shape.record({ ...by, place, bytes: shape.integer(1), forMs }),
  /** No longer; `isAll`: for nobody, by the word of who owns the volume. */
  unreserve: shape.record({ ...by, place, isAll: shape.boolean }),
})
export type CatalogCommand = ShapeOf<typeof catalogCommand>

/** Hashes of one answer. */
export const HELD_COUNT_MAX = 800

/** Locks of one answer. */
export const LOCKS_COUNT_MAX = 256

export const catalogQuery = shape.union({
  volume: shape.record({}),
  /** A capability for the node that asks, for a member. */
  permit: shape.record({ by: shape.peerId, right: shape.oneOf('read', 'write') }),
  /** Who may sign them. */
  signers: shape.record({}),
  /** Objects that the node that asks is to have, from a key on. */
  held: shape.record({ from: text }),
  /** The node that asks has lost an object, or its disk has changed it. */
  damaged: shape.record({ hash }),
  /** How many copies everything has, as its keeper last looked. */
  health: shape.record({}),
  /** To look again, and make what is missing, now. */
  tend: shape.record({}),
  /** Those of the volume, the newest first, from where the answer before ended. */
  snapshots: shape.record({ from: text }),
  groups: shape.record({}),
  group: shape.record({ name: groupName }),
  /** Whether the volume of this id was removed. */
  fate: shape.record({ id: text }),
  /** `isLink`: of a symbolic link itself, and not of what it leads to. */
  look: shape.record({ by: shape.peerId, place, isLink: shape.boolean }),
  /** Entries of a directory after this name, in the order of names, with what they are. */
  list: shape.record({ by: shape.peerId, place, after: text }),
  /** The same without what is known of each, of which an answer holds twenty times as many. */
  names: shape.record({ by: shape.peerId, place, after: text }),
  /** What is below a directory and fits an expression, behind a path that the answer before gave. */
  find: shape.record({
    by: shape.peerId,
    place,
    where: shape.text(WHERE_CHARS_MAX),
    after: shape.text(PATH_CHARS_MAX),
  }),
  /** Refused as a `write` of so many bytes would be now. */
  writable: shape.record({ by: shape.peerId, place, sizeBytes: number, ifVersion: shape.optional(number) }),
  /** A file for reading, with its first block. */
  open: shape.record({ by: shape.peerId, place }),
  /** The next ones, by the key that came with the first: also of a file that is gone or another one meanwhile. */
  block: shape.record({ map: number, key, block: number }),
  /** Who has locked what of a file. */
  locks: shape.record({ by: shape.peerId, place }),
})
export type CatalogQuery = ShapeOf<typeof catalogQuery>

const entry = shape.record({
  inode: number,
  type: shape.oneOf('file', 'directory', 'link'),
  mode,
  owner: shape.peerId,
  group: shape.optional(groupName),
  linksCount: number,
  sizeBytes: number,
  modifiedMs: number,
  changedMs: number,
  version: number,
  target: shape.optional(text),
  attributes: shape.optional(attributes),
  members: shape.optional(memberRights),
  defaults: shape.optional(defaultAccess),
  /** What is left of its lifetime, under the name that was asked for. */
  lifetimeMs: shape.optional(number),
  pins: shape.optional(shape.list(shape.record({ member: shape.peerId, leftMs: number }), PINS_COUNT_MAX)),
})
/** An inode as it is told. */
export type Entry = ShapeOf<typeof entry>

export const catalogReply = shape.union({
  done: shape.record({}),
  volume: shape.record({
    id: text,
    owner: shape.peerId,
    copiesCount: number,
    quorumCount: number,
    ...tuning,
    quotaBytes: shape.optional(number),
    keyId: shape.optional(shape.bytes(KEY_ID_BYTES)),
    epoch: shape.optional(number),
    usedBytes: number,
    inodesCount: number,
    reservations: shape.optional(
      shape.list(shape.record({ member: shape.peerId, bytes: number, leftMs: number }), RESERVATIONS_COUNT_MAX),
    ),
  }),
  permit: shape.record({ capability: capabilityShape }),
  signers: shape.record({ id: text, signers: shape.list(shape.peerId, VOTERS_MAX), epoch: shape.optional(number) }),
  /** When, by the clock of who leads the catalog. */
  tended: shape.record({ atMs: number }),
  groups: shape.record({ names: shape.list(groupName, GROUPS_COUNT_MAX) }),
  group: shape.record({ members: groupMembers }),
  fate: shape.record({ isRemoved: shape.boolean }),
  health: shape.record({ health: shape.optional(healthShape) }),
  /** `next` is where more of them are. */
  held: shape.record({ hashes: shape.list(hash, HELD_COUNT_MAX), next: shape.optional(text) }),
  entry: shape.record({ entry }),
  names: shape.record({ names: shape.list(text, 16_384), isWhole: shape.boolean }),
  entries: shape.record({
    entries: shape.list(shape.record({ name: text, entry }), 1_024),
    isWhole: shape.boolean,
  }),
  found: shape.record({
    found: shape.list(shape.record({ path: shape.text(PATH_CHARS_MAX), entry }), 1_024),
    /** Directories that this member may not list. */
    closedCount: number,
    next: shape.optional(shape.text(PATH_CHARS_MAX)),
  }),
  snapshots: shape.record({
    snapshots: shape.list(shape.record({ name: text, atMs: number, usedBytes: number, inodesCount: number }), 1_024),
    next: shape.optional(text),
  }),
  /** Whether nothing is left that is over already. */
  tidied: shape.record({ isAll: shape.boolean }),
  staged: shape.record({ map: number }),
  file: shape.record({ entry, map: shape.optional(shape.record({ map: number, key })), ...located }),
  block: shape.record(located),
  /** The first of them. */
  locks: shape.record({
    locks: shape.list(
      shape.record({ node: shape.peerId, member: shape.peerId, ...range, isExclusive: shape.boolean }),
      LOCKS_COUNT_MAX,
    ),
  }),
})
export type CatalogReply = ShapeOf<typeof catalogReply>
