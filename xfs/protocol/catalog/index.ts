export {
  ACCESS_COUNT_MAX,
  accessChangesFor,
  copiedMode,
  groupRights,
  isSameSharing,
  mayUse,
  modelOf,
  modeUnder,
  withoutStrayMask,
  type CopyKind,
  type DirectoryModel,
  type Permissions,
  type Sharing,
} from './access.ts'
export { AccessRules, type Undeletion } from './access-rules.ts'
export { membersIn, narrowedMode, reaches } from './audience.ts'
export { withMemberNames } from './refusals.ts'
export { ARCHIVED_COUNT_MAX, type ArchiveEntry } from './archive-messages.ts'
export {
  CONFLICT_CHOICES,
  CONFLICT_ID_CHARS_MAX,
  CONFLICT_KINDS,
  CONFLICTS_COUNT_MAX,
  type Conflict,
  type ConflictChoice,
  type ConflictKind,
} from './conflict-messages.ts'
export { expiredReceipts, receiptsIn, type Receipts } from './fence.ts'
export { SUBTREE_NUMBERS_COUNT, SUBTREE_TYPES, type SubtreePage } from './subtree.ts'
export { signersOf } from './attested.ts'
export { Catalog } from './catalog.ts'
export { CatalogState, type CatalogHost } from './handlers/index.ts'
export { JOURNAL, Trash } from './history/index.ts'
export type { Access } from './access.ts'
export { isFieldName } from './inode-scope.ts'
export type { ExtentPosition } from './file-maps.ts'
export { countDegraded, REPLACED_COUNT_MAX, type Health, type IsCopyLost } from './health.ts'
export { CHANGE_KINDS, REMOVED_BY_CREATOR } from './history-rows.ts'
export { UNDELETED_COUNT_MAX, type ObjectUse, type ChangeEvent, type TrashEntry } from './history-messages.ts'
export { LOCK_END, locked, unlocked, type LockedRange } from './lock-ranges.ts'
export { LOCK_MS } from './locks.ts'
export {
  ATTESTED_COUNT_MAX,
  type Attested,
  BATCH_COUNT_MAX,
  BLOCK_STORES_COUNT_MAX,
  catalogCommand,
  catalogQuery,
  catalogReply,
  PATH_CHARS_MAX,
  PREFIXES_COUNT_MAX,
  RETENTION_MS_MAX,
  WHERE_CHARS_MAX,
  type CatalogCommand,
  type CatalogQuery,
  type CatalogReply,
  type Entry,
  type Located,
  type Place,
} from './messages.ts'
export type { EntryAccess, MergeAction } from './merge-messages.ts'
export {
  below,
  isInSnapshot,
  NAME_BYTES_MAX,
  PATH_BYTES_MAX,
  namesOf,
  safeName,
  SNAPSHOTS_NAME,
  utf8Bytes,
  withoutSlash,
} from './path.ts'
export {
  CONSISTENCIES,
  COPIES_COUNT_MAX,
  majorityOf,
  PLACEMENT_CHARS_MAX,
  SCHEDULE_MS_MIN,
  SCHEDULED_COUNT_MAX,
  STRIPE_COUNT_MAX,
  type Tuning,
} from './policy.ts'
export { posixError, staleIsReadOnly, type PosixCode } from './posix.ts'
export {
  ATTRIBUTE_BYTES_MAX,
  ATTRIBUTE_NAME_CHARS_MAX,
  ATTRIBUTES_COUNT_MAX,
  BLOCK_BYTES,
  BLOCK_EXTENTS_COUNT,
  SECRET_BYTES,
  TARGET_CHARS_MAX,
  type Extent,
} from './rows.ts'
export { requireSigned, signedAuthorizationShape, USE_ACTION, type SignedAuthorization } from './node-authorizations.ts'
export { GROUP_MEMBERS_COUNT_MAX } from './member-groups.ts'
export { FILES_POLICY_SCHEMA, creationRequest, policyRequest } from './vo-policy.ts'
export type { Growth } from './growth.ts'
export type { Inode, Rows, Trashed } from './rows.ts'
export { changesTree } from './read-leases.ts'
export { ROOT, Tree } from './tree.ts'
export {
  compareKeys,
  NOTE_DETAILS_CHARS_MAX,
  PARTS_COUNT_MAX,
  type ListedKey,
  type Note,
  type Part,
} from './bucket/index.ts'
export {
  FILE_TYPE,
  change as mountChangeShape,
  deadlineOf,
  metadata as metadataShape,
  mountBatch,
  mountQuery,
  STAT_WEIGHT_MAX,
  type Aspect,
  type Metadata,
  type MountChange,
  type MountPlace,
  type Stat,
} from './mount-messages.ts'
export {
  ALLOWANCE_MS,
  DELEGATED_COUNT_MAX,
  DELEGATION_MS,
  MOUNT_CHANGES_COUNT_MAX,
  READ_LEASE_MS,
  WRITING_COUNT_MAX,
  WRITING_MS,
} from './mount-sessions.ts'
export { mountKeyOf, placesOf } from './handlers/index.ts'
export { hash as objectHashShape } from './rows.ts'
export type { EntryName } from './entry-names.ts'
export type { TrashedVolume } from './removal-messages.ts'
