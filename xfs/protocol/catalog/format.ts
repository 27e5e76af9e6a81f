import { RoostError } from '../../../overlay/index.ts'
import { receiptsIn } from './fence.ts'
import type { CatalogCommand } from './messages.ts'
import type { MountChange } from './mount-messages.ts'
import type { Volume } from './rows.ts'

/**
 * A replica skips the commands and fields that it does not know, and would then diverge. So each node advertises the
 * newest format that it reads, a leader admits only commands that all replicas read, and a volume that has used a
 * format never gets an older replica. Format 1 is the first release, 2 added handovers and logins, and 3 is the second
 * release. A feature raises a volume only to the format that it needs.
 */
export const CATALOG_FORMAT = 6
/** The format that mounts and S3 need. It is also the oldest that `upgrade` accepts. */
export const MOUNT_FORMAT = 3
/** The format that the trash, the change log, snapshot schedules and the expiry of pinned files need. */
export const HISTORY_FORMAT = 4
export const DISSOLVE_FORMAT = 4
/** The format in which the trash records where an entry came from, can be purged, and can give up single copies. */
export const LINEAGE_FORMAT = 6
/** The format that merges need, and whose replicas obey a rebuild that the volume's owner orders. */
export const MERGE_FORMAT = 6
/** The format in which small files are committed in parcels, and whose stores accept them. */
export const PARCEL_FORMAT = 6
/** The format in which a default ACL's entries get no more rights on a new file than its owner asks for. */
export const MASK_FORMAT = 6
/** The format in which a new S3 key can have a mode, and new contents never get both the old size and the old time. */
export const KEY_MODE_FORMAT = 6
/** The format in which an inode tells changes of its contents from those of its metadata. */
export const CONTENTS_TIME_FORMAT = 6
/** The format in which a volume can allow offline work. */
const OFFLINE_FORMAT = 6
/** The format in which files can be archived. */
const ARCHIVE_FORMAT = 6

const S3_COMMANDS: ReadonlySet<CatalogCommand['type']> = new Set([
  'put-key',
  'delete-key',
  'start-multipart',
  'put-part',
  'abort-multipart',
])

/** These raise the format without an `upgrade`, which needs a member. An older leader rejects them by their type. */
export const STORAGE_COMMANDS: ReadonlySet<CatalogCommand['type']> = new Set([
  'purge',
  'fence',
  'abandon',
  'set-goal',
  'grow',
  'dissolve',
  'release-trash',
])

/** Returns the format that a command needs. Handovers and logins have checks of their own. */
export function formatOf(command: CatalogCommand): number {
  if (command.type === 'upgrade') return command.format
  if ('allowsOffline' in command) return OFFLINE_FORMAT
  if (command.type === 'undelete' || 'trashMs' in command || 'schedule' in command || 'isAutomatic' in command)
    return HISTORY_FORMAT
  if (command.type === 'purge-trash' || command.type === 'release-trash') return LINEAGE_FORMAT
  if (command.type === 'merge' || command.type === 'begin-merge' || command.type === 'end-merge') return MERGE_FORMAT
  if (command.type === 'write-files' || receiptsIn(command).some((one) => 'proofs' in one)) return PARCEL_FORMAT
  if (command.type === 'archive' || command.type === 'unarchive') return ARCHIVE_FORMAT
  if (command.type === 'dissolve') return DISSOLVE_FORMAT
  if (command.type === 'borrow' && command.renewal) return 5
  if ('isQuorumAuto' in command) return 4
  if (command.type === 'set-policy' && (command.where ?? command.bucket) !== undefined) return 4
  if (command.type === 'put-key' && command.mode !== undefined) return KEY_MODE_FORMAT
  if (command.type === 'put-key' && command.note.parts !== undefined) return 4
  if (S3_COMMANDS.has(command.type) || command.type === 'remove-version' || 'ifEmpty' in command) return 3
  if (STORAGE_COMMANDS.has(command.type) || (command.type === 'write' && 'modifiedMs' in command)) return 3
  if (command.type === 'mount-batch' && command.changes.some((change) => 'isOnDirectory' in change)) return 6
  if (command.type === 'mount-batch' && command.changes.some(needsFormat5)) return 5
  if (command.type === 'mount-batch' && command.changes.some(needsFormat4)) return 4
  if (command.type === 'mount-batch' || command.type === 'recall') return 3
  return 1
}

function needsFormat5({ type }: MountChange): boolean {
  return type === 'lease-reads' || type === 'return-reads'
}

function needsFormat4(change: MountChange): boolean {
  return change.type === 'take-space' || change.type === 'return-space' || 'contents' in change || 'isAppend' in change
}

/** Returns the format that a node must read to hold a replica of this volume's catalog. */
export function formatInUse(_volume: Volume | undefined): number {
  return CATALOG_FORMAT
}

export function catalogOutdated(name: string, machines: readonly string[] = []): RoostError {
  return new RoostError(
    'CATALOG_OUTDATED',
    `a catalog replica of volume ${name} runs an older or unknown roost version${machines.length > 0 ? `: ${machines.join(', ')}` : ''}`,
  )
}
