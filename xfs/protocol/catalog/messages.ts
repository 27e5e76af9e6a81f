import {
  grantEndShape,
  grantIdShape,
  shape,
  volumeGrantShape,
  VOTERS_MAX,
  type ShapeOf,
} from '../../../overlay/index.ts'
import { capabilityShape } from '../capability.ts'
import { parseAcknowledgement } from '../objects.ts'
import { ACCESS_COUNT_MAX, accessChange, copyKind, defaultAccess, directoryModel, memberRights } from './access.ts'
import { readersQuery, readersReply } from './readers.ts'
import { archiveCommands, archiveQueries, archiveReplies } from './archive-messages.ts'
import { bucketCommands, bucketName, bucketQueries, bucketReplies, noteShape } from './bucket/index.ts'
import { conflictCommands, conflictQueries, conflictReplies } from './conflict-messages.ts'
import { parcelCommands, parcelQueries, parcelReplies } from './parcel-messages.ts'
import { healthShape } from './health.ts'
import { historyCommands, historyQueries, historyReplies } from './history-messages.ts'
import { GROUP_MEMBERS_COUNT_MAX, groupName, GROUPS_COUNT_MAX } from './member-groups.ts'
import { mergeCommands, mergeQueries, mergeReplies } from './merge-messages.ts'
import { PINS_COUNT_MAX } from './pins.ts'
import { COPIES_COUNT_MAX, placement, replication, schedule, tuning } from './policy.ts'
import { RESERVATIONS_COUNT_MAX } from './quota.ts'
import { removalCommands, removalQueries, removalReplies } from './removal-messages.ts'
import {
  ATTRIBUTE_NAME_CHARS_MAX,
  attributes,
  ATTRIBUTES_COUNT_MAX,
  hash,
  KEY_ID_BYTES,
  SECRET_BYTES,
  TARGET_CHARS_MAX,
} from './rows.ts'
import { subtreePage } from './subtree.ts'
import { signedAuthorizationShape } from './node-authorizations.ts'
import { attested, located, PATH_CHARS_MAX, place, placed } from './message-parts.ts'
import { mountBatch, mountQuery, mountReplies } from './mount-messages.ts'

export {
  ATTESTED_COUNT_MAX,
  BLOCK_STORES_COUNT_MAX,
  PATH_CHARS_MAX,
  type Attested,
  type Located,
  type Place,
} from './message-parts.ts'

/**
 * The catalog's commands, queries and replies. `by` is the member on whose behalf a request is made.
 *
 * These names are sent and stored, so some keep an older vocabulary:
 * - `found` creates the volume, `tidy` collects garbage, and `tend` starts a repair round;
 * - `vouch` authorises a node, and `word` is the member's signed authorisation;
 * - `borrow` presents a volume grant, which is called `loan`;
 * - `pieces` are chunk indexes, and `isWhole` marks the last page of a listing;
 * - `given` and `gone` are the items to add and to remove.
 */

const number = shape.integer()
const text = shape.text(TARGET_CHARS_MAX)
const mode = shape.integer(0, 0o7777)

/** The maximum length of a search expression. */
export const WHERE_CHARS_MAX = 8_192

/** A byte range. Without `until`, it extends to the end of the file, however much the file grows. */
const range = { from: number, until: shape.optional(number) }

/** The longest pin, lifetime or reservation: ten years. */
export const RETENTION_MS_MAX = 3_650 * 86_400_000
const forMs = shape.integer(1, RETENTION_MS_MAX)
const trashMs = shape.optional(shape.integer(0, RETENTION_MS_MAX))

/** The requesting member and the sender's wall-clock time. */
const by = { by: shape.peerId, atMs: number }

/** A hash that grants access to one map, or to the operations reserved for catalog replicas. */
const key = shape.bytes(32)

const groupMembers = shape.list(shape.peerId, GROUP_MEMBERS_COUNT_MAX)

/** Returns the shapes of the commands that only change the directory tree, with extra fields added to each. */
const treeCommands = <Fields extends Record<string, shape.Shape<any>>>(fields: Fields) => ({
  'make-directory': shape.record({
    ...fields,
    place,
    mode,
    like: shape.optional(directoryModel),
    isImplicit: shape.optional(shape.boolean),
  }),
  'make-link': shape.record({ ...fields, place, target: text }),
  /** Creates a hard link. */
  link: shape.record({ ...fields, from: place, to: place }),
  rename: shape.record({ ...fields, from: place, to: place }),
  remove: shape.record({ ...fields, place, isDirectory: shape.boolean, remover: shape.optional(number) }),
})
/** The maximum number of changes in a batch, which blocks other commands for 1 to 2 ms. */
export const BATCH_COUNT_MAX = 100

/** Lets a request name the job's grant under which it is made; see grants/. */
function withGrantId<Request extends object>(
  parse: shape.Shape<Request>,
): shape.Shape<Request & { readonly grantId?: string | undefined }> {
  return (value, path) => {
    const request = parse(value, path)
    const { grantId } = value as { readonly grantId?: unknown }
    return grantId === undefined ? request : { ...request, grantId: grantIdShape(grantId, `${path}.grantId`) }
  }
}

const commands = shape.union({
  found: shape.record({
    ...by,
    id: text,
    word: signedAuthorizationShape,
    secret: shape.bytes(SECRET_BYTES),
    copiesCount: shape.integer(1, COPIES_COUNT_MAX),
    quorumCount: shape.integer(1, COPIES_COUNT_MAX),
    quotaBytes: shape.optional(number),
    /** Identifies the key of an encrypted volume. It cannot be changed later. */
    keyId: shape.optional(shape.bytes(KEY_ID_BYTES)),
    ...tuning,
    createdMs: shape.optional(number),
    isAttested: shape.optional(shape.boolean),
    /** Closes the root to other members. If absent, they can read it. */
    isPrivate: shape.optional(shape.boolean),
  }),
  /** Changes the policy. Replicas are added or removed in the background. A quota of 0 means no quota. */
  'set-policy': shape.record({
    ...by,
    bucket: bucketName,
    trashMs,
    /** A period of 0 ends the schedule. */
    schedule: shape.optional(schedule),
    allowsOffline: shape.optional(shape.boolean),
    ...tuning,
    ...placement,
    copiesCount: shape.optional(shape.integer(1, COPIES_COUNT_MAX)),
    quorumCount: shape.optional(shape.integer(1, COPIES_COUNT_MAX)),
    isQuorumAuto: shape.optional(shape.boolean),
    quotaBytes: shape.optional(number),
  }),
  /**
   * Purges the volume with this id: the current one or, with `ifTrashed`, a trashed one. With `ifEmpty`, fails if it
   * has entries or snapshots.
   */
  'remove-volume': shape.record({
    ...by,
    id: text,
    ifEmpty: shape.optional(shape.boolean),
    ifTrashed: shape.optional(shape.boolean),
  }),
  ...removalCommands,
  /** Ends a catalog for good, if it has no volume and has had `removedCount`. Only its replicas may send this. */
  dissolve: shape.record({ ...by, removedCount: shape.integer(1) }),
  'mount-batch': shape.record({ ...by, ...mountBatch }),
  /** Asks mounts to return their delegations. */
  recall: shape.record(by),
  /** Invalidates all capabilities issued so far. */
  revoke: shape.record(by),
  /** Authorises the sending node to act for `by`, who has signed the volume's name or, with `isDerived`, its derived name. */
  vouch: shape.record({ ...by, word: signedAuthorizationShape, isDerived: shape.optional(shape.boolean) }),
  /** Authorises the sending node to act for `by`, based on a volume grant. An expired one needs a `renewal`. */
  borrow: shape.record({ ...by, loan: volumeGrantShape, renewal: shape.optional(shape.bytes(16_384)) }),
  /** Ends a job's grant for good. Any node may send this. */
  'end-grant': shape.record({ ...by, end: grantEndShape }),
  ...treeCommands(by),
  ...historyCommands,
  ...mergeCommands,
  ...conflictCommands,
  ...archiveCommands,
  /** Like `remove`, but the path must lead to a file with this version, or for 0 to no file. */
  'remove-version': shape.record({
    ...by,
    place,
    isDirectory: shape.boolean,
    ifVersion: number,
    /** Makes it fail while the file is open for writing. */
    ifClosed: shape.optional(shape.boolean),
  }),
  ...bucketCommands(shape.record({ map: shape.optional(number), ...attested })),
  /** Applies changes in order in one commit. Stops at the first failure and keeps the earlier changes. */
  batch: shape.record({ ...by, changes: shape.list(shape.union(treeCommands({})), BATCH_COUNT_MAX) }),
  /** Copies a file by sharing its objects. */
  copy: shape.record({ ...by, from: place, to: place }),
  set: shape.record({
    ...by,
    place,
    mode: shape.optional(mode),
    /** Set if `mode` is that of a source which is being copied. */
    copy: shape.optional(copyKind),
    owner: shape.optional(shape.peerId),
    /** The directory's new group. An empty string removes the group. */
    group: shape.optional(groupName),
    modifiedMs: shape.optional(number),
    sizeBytes: shape.optional(number),
    attributes: shape.optional(attributes),
  }),
  /** Sets and removes attributes, leaving the others unchanged. */
  'set-attributes': shape.record({
    ...by,
    place,
    given: attributes,
    gone: shape.list(shape.text(ATTRIBUTE_NAME_CHARS_MAX), ATTRIBUTES_COUNT_MAX),
  }),
  /** Changes the ACL and the default ACL atomically. */
  'set-access': shape.record({ ...by, place, changes: shape.list(accessChange, 2 * ACCESS_COUNT_MAX) }),
  /** Adds and removes members of a group. */
  'set-group': shape.record({ ...by, name: groupName, given: groupMembers, gone: groupMembers }),
  /**
   * Records a new replica with the store's acknowledgement. Also dropping a `lost` one needs the catalog replicas'
   * `key`.
   */
  'add-copy': shape.record({
    ...by,
    map: number,
    block: number,
    at: number,
    copy: parseAcknowledgement,
    lost: shape.optional(shape.peerId),
    key: shape.optional(key),
    fence: shape.optional(number),
  }),
  /** Drops a replica. `kept` has fresh acknowledgements from as many other stores as the volume's policy requires. */
  'drop-copy': shape.record({
    ...by,
    map: number,
    block: number,
    at: number,
    store: shape.peerId,
    kept: shape.list(parseAcknowledgement, COPIES_COUNT_MAX),
  }),
  /** Records that all surplus replicas have been removed. */
  trimmed: shape.record(by),
  /** Requests rebalancing. `rebalanced` records that it has finished. */
  rebalance: shape.record(by),
  rebalanced: shape.record(by),
  /** Raises a write quorum that a recovery has lowered. */
  'restore-quorum': shape.record(by),
  /** Creates a named, read-only snapshot of the whole tree. An automatic one is skipped unless it is due. */
  'make-snapshot': shape.record({ ...by, name: text, isAutomatic: shape.optional(shape.boolean) }),
  'remove-snapshot': shape.record({ ...by, name: text }),
  /** Garbage-collects expired rows, in a larger batch than other commands do on the side. */
  tidy: shape.record(by),
  /**
   * Like `tidy`, for a full store: keeps the maps of deleted files for only `keptMs`, and the trash on that store for
   * `trashKeptMs`.
   */
  purge: shape.record({ ...by, id: text, keptMs: number, trashKeptMs: number }),
  /** Voids the receipts that stores have issued so far; see fence.ts. */
  fence: shape.record({ ...by, id: text }),
  /** Gives up an upload or a draft. */
  abandon: shape.record({ ...by, map: number }),
  /** Records the replication that a new volume should reach once the grid has enough stores, and starts its trash. */
  'set-goal': shape.record({ ...by, goal: replication, isQuorumAuto: shape.optional(shape.boolean), trashMs }),
  /** Raises the number of copies towards the goal. */
  grow: shape.record({ ...by, copiesCount: shape.integer(1, COPIES_COUNT_MAX) }),
  /** Records a handover from the roster. A member who is their own heir gets everything back. */
  'set-heir': shape.record({ ...by, member: shape.peerId, heir: shape.peerId }),
  /** Appends extents to an upload. Without `map`, starts a new upload. */
  stage: shape.record({ ...by, map: shape.optional(number), ...attested }),
  /**
   * Atomically replaces a file's contents with the staged extents followed by these. With `ifVersion`, the file must
   * have that version; 0 means that it must not exist.
   */
  write: shape.record({
    ...by,
    place,
    mode,
    sizeBytes: number,
    map: shape.optional(number),
    ...attested,
    ifVersion: shape.optional(number),
    modifiedMs: shape.optional(number),
  }),
  ...parcelCommands,
  /** Adds chunks to a draft for a later `amend`. Without `map`, starts a new draft. */
  draft: shape.record({ ...by, map: shape.optional(number), ...placed }),
  /**
   * Replaces some chunks of a file with those of a draft and those given here. The first `keptBytes` of the old
   * contents remain, followed by zeros up to `sizeBytes`. The file must have the version `ifVersion`; 0 means that it
   * must not exist and is created with `mode`. With `handle`, the command fails if that handle's locks have expired.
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
  /**
   * Locks a range for a handle of the sending node. With `isMore`, fails if the handle's earlier locks have expired.
   */
  lock: shape.record({
    ...by,
    place,
    handle: number,
    ...range,
    isExclusive: shape.boolean,
    isMore: shape.optional(shape.boolean),
  }),
  /** Unlocks a range, even if the file has been deleted. */
  unlock: shape.record({ ...by, inode: number, handle: number, ...range }),
  /** Renews the lease on a handle's locks. */
  'renew-locks': shape.record({ ...by, inode: number, handle: number }),
  /** Protects a file and all its replicas from changes for at least `forMs`. */
  pin: shape.record({ ...by, place, forMs }),
  /** Removes the member's pin. With `isAll`, the file's owner removes all pins. */
  unpin: shape.record({ ...by, place, isAll: shape.boolean }),
  /** Deletes this name after `forMs`. Without `forMs`, cancels the expiry. */
  'set-lifetime': shape.record({ ...by, place, forMs: shape.optional(forMs) }),
  /** Reserves part of the quota for a member who can write to `place`. */
  reserve: shape.record({ ...by, place, bytes: shape.integer(1), forMs }),
  /** Releases the member's reservation. With `isAll`, the volume's owner releases all reservations. */
  unreserve: shape.record({ ...by, place, isAll: shape.boolean }),
})
export const catalogCommand = withGrantId(commands)
export type CatalogCommand = ShapeOf<typeof catalogCommand>

/** The maximum number of hashes in one reply. */
export const HELD_COUNT_MAX = 800

/** The maximum number of hash prefixes in one message. */
export const PREFIXES_COUNT_MAX = 6_000
const prefixes = shape.list(number, PREFIXES_COUNT_MAX)

/** The maximum number of locks in one reply. */
export const LOCKS_COUNT_MAX = 256

const queries = shape.union({
  volume: shape.record({}),
  ...bucketQueries,
  ...historyQueries,
  ...archiveQueries,
  'mount-view': shape.record({ by: shape.peerId, ...mountQuery }),
  /** Issues a capability to the sending node, on behalf of a member. */
  permit: shape.record({ by: shape.peerId, right: shape.oneOf('read', 'write') }),
  /** Lists the nodes that may sign capabilities. */
  signers: shape.record({}),
  /** Lists the objects that the sending node should have, starting at a key. */
  held: shape.record({ from: text }),
  /** Reports the objects that the sending node has stored for unfinished writes. */
  uploading: shape.record({ prefixes }),
  /** Announces a scan, so that it fails if the leader changes while writers report their uploads. */
  'open-references': shape.record({ fence: number }),
  /** Lists the objects in use on the sending node, or on any store, as they were when the first page was read. */
  references: shape.record({ id: shape.optional(text), fence: number, from: text, isAnyStore: shape.boolean }),
  /** Reports that the sending node's replica of an object is missing or corrupt. */
  damaged: shape.record({ hash, more: shape.optional(shape.list(hash, HELD_COUNT_MAX)) }),
  /** Returns the result of the leader's latest repair round. */
  health: shape.record({}),
  /** Starts a repair round now. */
  tend: shape.record({}),
  /** Lists snapshots, newest first, starting at the previous reply's `next`. */
  snapshots: shape.record({ from: text }),
  ...mergeQueries,
  ...conflictQueries,
  groups: shape.record({}),
  group: shape.record({ name: groupName }),
  ...removalQueries,
  /** Reports whether the volume with this id has been purged, and what a trashed one takes on the sending store. */
  fate: shape.record({ id: text }),
  /** Returns an entry's metadata. With `isLink`, does not follow a final symbolic link. */
  look: shape.record({ by: shape.peerId, place, isLink: shape.boolean }),
  readers: readersQuery,
  /** Lists a directory's entries with their metadata, sorted by name and starting after `after`. */
  list: shape.record({ by: shape.peerId, place, after: text }),
  /** Lists a directory recursively; see subtree.ts. */
  subtree: shape.record({ by: shape.peerId, place, after: text }),
  /** Lists only the names in a directory, which fits about 20 times as many in a reply as `list`. */
  names: shape.record({ by: shape.peerId, place, after: text }),
  /** Finds the entries below a directory that match an expression, resuming after the previous reply's `next`. */
  find: shape.record({
    by: shape.peerId,
    place,
    where: shape.text(WHERE_CHARS_MAX),
    after: shape.text(PATH_CHARS_MAX),
  }),
  /** Fails if a `write` of this size would fail now. */
  writable: shape.record({ by: shape.peerId, place, sizeBytes: number, ifVersion: shape.optional(number) }),
  /** Opens a file for reading and returns the first block of its map. */
  open: shape.record({ by: shape.peerId, place }),
  ...parcelQueries,
  /** Returns another block, using the key from `open`. Works even if the file has since been deleted or overwritten. */
  block: shape.record({ map: number, key, block: number }),
  /** Lists the locks on a file. */
  locks: shape.record({ by: shape.peerId, place }),
})
export const catalogQuery = withGrantId(queries)
export type CatalogQuery = ShapeOf<typeof catalogQuery>

/** A query that any replica answers. `word` authorises the sender for this query alone. */
export const staleQuery = shape.record({ query: catalogQuery, word: shape.optional(signedAuthorizationShape) })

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
  /** See `Inode`. It shows a merge that a directory has been renamed. */
  contentsMs: shape.optional(number),
  version: number,
  target: shape.optional(text),
  attributes: shape.optional(attributes),
  /** Set in listings, which leave out `members` and `defaults`. */
  hasAcl: shape.optional(shape.boolean),
  members: shape.optional(memberRights),
  defaults: shape.optional(defaultAccess),
  /** The offset of the first chunk that has no good copy; see handlers/damage.ts. */
  damagedAt: shape.optional(number),
  /** Whether the contents are also in an archive (`copied`), or only there (`freed`). */
  archived: shape.optional(shape.oneOf('copied', 'freed')),
  /** The time until the requested name expires. */
  lifetimeMs: shape.optional(number),
  pins: shape.optional(shape.list(shape.record({ member: shape.peerId, leftMs: number }), PINS_COUNT_MAX)),
})
/** An inode as it appears in replies. */
export type Entry = ShapeOf<typeof entry>

export const catalogReply = shape.union({
  done: shape.record({}),
  ...bucketReplies,
  ...mountReplies,
  ...historyReplies,
  ...archiveReplies,
  volume: shape.record({
    id: text,
    owner: shape.peerId,
    bucket: bucketName,
    creator: shape.optional(shape.peerId),
    copiesCount: number,
    quorumCount: number,
    isQuorumAuto: shape.optional(shape.boolean),
    ...tuning,
    ...placement,
    quotaBytes: shape.optional(number),
    keyId: shape.optional(shape.bytes(KEY_ID_BYTES)),
    epoch: shape.optional(number),
    fence: shape.optional(number),
    goal: shape.optional(replication),
    trashMs,
    schedule: shape.optional(schedule),
    allowsOffline: shape.optional(shape.boolean),
    /** Set only by a node's own branch of the catalog. */
    isOffline: shape.optional(shape.boolean),
    hasClosedFiles: shape.optional(shape.boolean),
    usedBytes: number,
    trashBytes: shape.optional(number),
    snapshotBytes: shape.optional(number),
    inodesCount: number,
    reservations: shape.optional(
      shape.list(shape.record({ member: shape.peerId, bytes: number, leftMs: number }), RESERVATIONS_COUNT_MAX),
    ),
  }),
  permit: shape.record({ capability: capabilityShape }),
  signers: shape.record({
    id: text,
    signers: shape.list(shape.peerId, VOTERS_MAX),
    standbys: shape.optional(shape.list(shape.peerId, VOTERS_MAX)),
    epoch: shape.optional(number),
  }),
  /** When the repair round was requested, by the leader's wall clock. */
  tended: shape.record({ atMs: number }),
  ...mergeReplies,
  ...conflictReplies,
  groups: shape.record({ names: shape.list(groupName, GROUPS_COUNT_MAX) }),
  group: shape.record({ members: groupMembers }),
  fate: shape.record({
    isRemoved: shape.boolean,
    trashed: shape.optional(shape.record({ ageMs: number, bytes: number })),
  }),
  ...removalReplies,
  health: shape.record({ health: shape.optional(healthShape) }),
  /** `next` is the key at which the next page starts. */
  held: shape.record({ hashes: shape.list(hash, HELD_COUNT_MAX), next: shape.optional(text) }),
  references: shape.record({ prefixes, next: shape.optional(text) }),
  fenced: shape.record({ fence: number }),
  entry: shape.record({ entry }),
  readers: readersReply,
  subtree: subtreePage,
  names: shape.record({ names: shape.list(text, 16_384), isWhole: shape.boolean }),
  entries: shape.record({
    entries: shape.list(shape.record({ name: text, entry }), 1_024),
    isWhole: shape.boolean,
  }),
  found: shape.record({
    found: shape.list(shape.record({ path: shape.text(PATH_CHARS_MAX), entry }), 1_024),
    /** The number of directories that the member may not list. */
    closedCount: number,
    next: shape.optional(shape.text(PATH_CHARS_MAX)),
  }),
  snapshots: shape.record({
    snapshots: shape.list(
      shape.record({
        name: text,
        atMs: number,
        usedBytes: number,
        inodesCount: number,
        isAutomatic: shape.optional(shape.boolean),
      }),
      1_024,
    ),
    next: shape.optional(text),
  }),
  /** `isAll` is true if no expired rows remain. `trashAgeMs` is the age of the oldest trash on a purging store. */
  tidied: shape.record({
    isAll: shape.boolean,
    trashAgeMs: shape.optional(number),
    evictedBytes: shape.optional(number),
  }),
  staged: shape.record({ map: number }),
  ...parcelReplies,
  file: shape.record({
    entry,
    note: shape.optional(noteShape),
    map: shape.optional(shape.record({ map: number, key })),
    ...located,
  }),
  block: shape.record(located),
  /** The first `LOCKS_COUNT_MAX` locks. */
  locks: shape.record({
    locks: shape.list(
      shape.record({ node: shape.peerId, member: shape.peerId, ...range, isExclusive: shape.boolean }),
      LOCKS_COUNT_MAX,
    ),
  }),
})
export type CatalogReply = ShapeOf<typeof catalogReply>
