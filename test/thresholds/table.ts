import { PROMPT_BYTES_MAX } from '../../aem/service/results/own-results.ts'
import { REPLICA_DEFAULTS } from '../../overlay/replica/model/options.ts'
import { BLOCK_EXTENTS_COUNT } from '../../xfs/protocol/catalog/rows.ts'
import { OBJECT_BYTES_MAX } from '../../xfs/protocol/objects.ts'
import type { OutagePath } from './outages.ts'
import type { DataPath } from './paths.ts'

/** The sizes, counts and times at which the code changes path, with default settings. */

/** A constant as `FILE NAME`, or a name and a value. */
export type Limit = string | readonly [name: string, value: number]

export type Threshold =
  /** The bytes of one item, the bytes of all items together, or the number of items. */
  | readonly [Limit, 'each' | 'total' | 'count', ...DataPath[]]
  /** The milliseconds for which a daemon is away. */
  | readonly [Limit, 'outage', ...OutagePath[]]

/** A low estimate of what creating a file adds to a catalog's log. */
const FILE_WEIGHT = 512

export const THRESHOLDS: readonly Threshold[] = [
  // Jobs
  ['aem/protocol/base/shapes.ts REPLICATED_STATEMENT_BYTES_MAX', 'each', 'script'],
  ['aem/protocol/base/shapes.ts STATEMENT_BYTES_MAX', 'each', 'script'],
  ['aem/protocol/controller/wait-queue.ts PLACING_COUNT_MAX', 'count', 'jobs'],
  ['aem/store/job-archive.ts PAGE_COUNT', 'count', 'jobs'],
  ['aem/client/job-inputs.ts INPUT_BYTES_MAX', 'total', 'inputs'],
  ['aem/service/keepers/input-keeper.ts BACKGROUND_BYTES_MAX', 'total', 'inputs'],
  ['aem/commands/interactive/session.ts INPUT_BYTES_MAX', 'total', 'stdin'],

  // Folders
  ['aem/data/store/chunk-files.ts LARGE_BYTES_MIN', 'each', 'folder'],
  ['aem/data/folders/chunking.ts UNCUT_BYTES_MAX', 'each', 'folder', 'results', 'inputs'],
  ['aem/data/folders/chunking.ts CHUNK_BYTES', 'each', 'folder', 'results'],
  ['aem/data/folders/transfer.ts UNASKED_CHUNKS_BYTES_MAX', 'total', 'folder'],
  ['aem/execution/folders/unit-folders.ts REUSED_BYTES_MIN', 'total', 'folder'],
  ['aem/data/store/chunk-files.ts UNSYNCED_BYTES_MAX', 'total', 'folder'],
  ['aem/data/store/chunk-files.ts UNPACKED_BYTES_MAX', 'each', 'folder'],
  ['aem/data/folders/scan/local-snapshot.ts RETAINED_BYTES_MAX', 'total', 'folder'],
  ['aem/service/folders/download.ts READ_BYTES_MAX', 'total', 'folder'],
  ['aem/execution/folders/unit-folders.ts REUSED_ENTRIES_MIN', 'count', 'folder'],
  ['lib/common/disk/flusher.ts SINGLE_SYNCS_COUNT_MAX', 'count', 'folder', 'results'],
  ['aem/data/folders/transfer.ts BATCH_COUNT_MAX', 'count', 'folder', 'inputs'],
  ['aem/client/folder/send-folder.ts UNCUT_ENTRIES_MAX', 'count', 'folder'],
  ['aem/service/folders/relay.ts READ_COUNT_MAX', 'count', 'inputs'],

  // Results and output
  ['aem/data/results/file-io.ts CHUNK_BYTES', 'each', 'results', 'chain', 'output'],
  ['aem/service/results/backup-offer.ts SMALL_BYTES_MAX', 'total', 'results', 'output'],
  ['aem/service/results/backup-store.ts BATCH_BYTES_MAX', 'total', 'backup'],
  ['aem/service/results/backup-store.ts BACKUP_SYNCS_COUNT_MAX', 'count', 'array'],
  ['aem/service/results/backup-receiver.ts UNSYNCED_BYTES_MAX', 'total', 'results'],
  ['aem/service/results/own-results.ts PROMPT_BYTES_MAX', 'total', 'results', 'chain', 'output'],
  [["a log's share of the first backup", PROMPT_BYTES_MAX / 4], 'total', 'output', 'backup'],
  ['aem/execution/results/unit-log.ts SEARCH_BYTES_MAX', 'total', 'batch'],
  ['aem/data/results/journal-file.ts UNSAVED_COUNT_MAX', 'count', 'results'],
  ['aem/data/results/listing.ts FILES_PER_REQUEST_MAX', 'count', 'results', 'chain', 'backup'],
  ['aem/execution/staging/outputs.ts OUTPUT_FILES_MAX', 'count', 'declared'],

  // Arrays
  ['aem/protocol/controller/array-run.ts ELEMENTS_PLACING_MAX', 'count', 'array'],
  ['aem/protocol/controller/range-rules.ts WAITING_COUNT_MIN', 'count', 'array'],
  ['aem/commands/results/watch.ts FOLLOWED_COUNT_MAX', 'count', 'array'],
  ['aem/protocol/model/ranges.ts SYNCED_COUNT_MAX', 'count', 'array'],
  ['aem/data/results/listing.ts UNITS_PER_REQUEST_MAX', 'count', 'array'],
  ['aem/service/results/backup-store.ts BATCH_PARTS_MAX', 'count', 'array'],
  ['aem/protocol/model/ranges.ts RANGE_COUNT_MAX', 'count', 'array'],
  ['aem/protocol/model/array-progress.ts PAGE_COUNT', 'count', 'array'],
  ['aem/execution/runners/reused-sandbox.ts ELEMENT_BYTES_MAX', 'total', 'element'],
  ['aem/execution/runners/reused-tree.ts CHANGES_COUNT_MAX', 'count', 'element'],

  // Volumes
  ['xfs/protocol/objects.ts SMALL_OBJECT_BYTES_MAX', 'each', 'volume', 'mount', 's3'],
  ['xfs/protocol/parcel.ts PARCELLED_BYTES_MAX', 'each', 'volume'],
  ['xfs/commands/trees/room.ts UNCHECKED_BYTES_MAX', 'total', 'volume'],
  ['xfs/commands/trees/room.ts UNCHECKED_COUNT_MAX', 'count', 'volume'],
  ['xfs/protocol/parcel.ts PARCELLED_COUNT_MAX', 'count', 'volume'],
  ['xfs/store/object-hash.ts CRC_BYTES_MIN', 'each', 'volume', 'mount', 's3'],
  ['xfs/protocol/data/file-writer.ts CHAINED_BYTES_MIN', 'each', 'volume', 'mount', 's3'],
  ['xfs/protocol/objects.ts OBJECT_BYTES_MAX', 'each', 'volume', 'mount', 's3', 'history', 'staged', 'replica'],
  ['xfs/commands/trees/download.ts DELIVERED_BYTES_MIN', 'each', 'volume'],
  ['xfs/store/file-store.ts WAITING_BYTES_MAX', 'total', 'volume'],
  [["one block of a file's map", BLOCK_EXTENTS_COUNT * OBJECT_BYTES_MAX], 'each', 'volume', 'mount'],
  ['xfs/protocol/catalog/messages.ts BATCH_COUNT_MAX', 'count', 'volume', 'staged'],
  ['xfs/store/pack.ts PACKED_COUNT_MAX', 'count', 'volume'],
  ['xfs/protocol/catalog/history-messages.ts UNDELETED_COUNT_MAX', 'count', 'history'],
  ['xfs/protocol/catalog/history-messages.ts PAGE_COUNT_MAX', 'count', 'history'],
  ['xfs/protocol/catalog/subtree.ts ENTRIES_COUNT_MAX', 'count', 'volume'],

  // Mounts
  ['xfs/mount/session/write-behind.ts JOURNAL_BYTES_MAX', 'total', 'mount'],
  ['xfs/mount/files/file-table.ts DIRTY_BYTES_MAX', 'total', 'mount'],
  ['xfs/protocol/catalog/mount-sessions.ts MOUNT_CHANGES_COUNT_MAX', 'count', 'mount'],
  ['xfs/mount/session/write-behind.ts GATHERED_COUNT_MAX', 'count', 'mount'],
  ['xfs/mount/session/write-behind.ts DEFERRED_COUNT_MAX', 'count', 'mount'],

  // S3
  ['xfs/s3/operations/completion.ts PART_BYTES_MIN', 'each', 's3'],
  ['xfs/s3/operations/listing.ts PAGE_COUNT_MAX', 'count', 's3'],

  // Replication
  ['overlay/replica/model/messages.ts APPEND_COUNT_MAX', 'count', 'replica'],
  [['compactWeightMin, in files', REPLICA_DEFAULTS.compactWeightMin / FILE_WEIGHT], 'count', 'replica'],

  // Retries
  ['aem/protocol/base/timing.ts CALL_MS', 'outage', 'input', 'local', 'download', 'backlog'],
  ['aem/client/resuming.ts RESUME_WITHIN_MS', 'outage', 'attached', 'elements', 'tasks', 'local'],
  ['aem/protocol/base/timing.ts LEASE_MS', 'outage', 'attached', 'download', 'input'],
]

/**
 * The thresholds that take too much time or space, each with the test that crosses it on a virtual clock or with a
 * lowered limit. `undefined` means that no test is known to.
 */
export const OUT_OF_REACH: readonly (readonly [place: string, test: string | undefined])[] = [
  ['aem/commands/results/resumed-files.ts DOWNLOAD_WITHIN_MS', 'aem/commands/outages'],
  ['aem/commands/results/unit-follower.ts EXITED_WITHIN_MS', 'aem/commands/outages'],
  ['aem/protocol/base/timing.ts KEEP_MS', 'aem/protocol/worker/unit-retention'],
  ['aem/protocol/worker/retention-limits.ts UNITS_KEPT_COUNT_MAX', 'aem/protocol/worker/unit-retention'],
  ['aem/protocol/worker/retention-limits.ts ELEMENTS_SEPARATE_COUNT', 'aem/service/merged-elements.e2e'],
  ['aem/store/job-archive.ts ARCHIVE_BYTES_MAX', 'aem/store/job-archive'],
  ['aem/store/usage-ledger.ts USAGE_COUNT_MAX', 'aem/store/usage-ledger'],
  ['aem/client/folder/send-folder.ts UNASKED_BYTES_MAX', 'aem/data/folders/sending.e2e'],
  ['aem/data/folders/scan/hash-cache.ts UNSAVED_BYTES_MAX', 'aem/data/folders/scan/local-snapshot'],
  ['aem/data/folders/manifest.ts EDGES_BYTES_MAX', 'aem/data/folders/manifest'],
  ['aem/data/store/folder-store.ts SEEN_MS_MAX', 'aem/data/store/folder-store'],
  ['aem/execution/folders/spare-copies.ts UNSCANNED_MS_MAX', 'aem/execution/folders/reuse'],
  ['aem/execution/folders/unit-folders.ts AMENDED_SHARE_MAX', 'aem/execution/folders/reuse'],
  ['aem/service/peers/controller-client.ts PAGE_BYTES', 'aem/service/peers/controller-client.e2e'],
  ['outputBytesMax', 'aem/execution/rotation'],
  ['aem/data/results/displaced-files.ts KEPT_MS', 'aem/data/results/displaced-files'],
  ['aem/data/results/displaced-files.ts KEPT_BYTES_MAX', 'aem/data/results/displaced-files'],
  ['aem/data/results/displaced-files.ts KEPT_COUNT_MAX', 'aem/data/results/displaced-files'],
  ['aem/data/results/displaced-files.ts MINOR_BYTES_MAX', 'aem/data/results/displaced-files'],
  ['aem/data/results/entry-list.ts PAGE_COUNT', 'aem/data/results/entry-list'],
  ['aem/data/results/entry-list.ts RUN_COUNT', 'aem/data/results/entry-list'],
  ['aem/data/results/paged-listing.ts LISTING_PAGE_COUNT', 'aem/service/results/inherited-results'],
  ['overlay/quota/waiting-jobs.ts PATIENCE_MS', 'aem/protocol/quota/quotas'],
  ['overlay/quota/waiting-jobs.ts WAITING_COUNT_MAX', undefined],
  ['resultStore', 'aem/service/results/backup-store'],
  ['logWeightMax', 'overlay/replica/group'],
  ['xfs/protocol/catalog/file-maps.ts UPLOAD_MS', 'xfs/protocol/catalog/catalog'],
  ['xfs/protocol/catalog/file-maps.ts RETIRED_MS', 'xfs/protocol/catalog/catalog'],
  ['xfs/protocol/catalog/node-authorizations.ts AUTHORIZATION_MS', 'xfs/protocol/catalog/catalog'],
  ['xfs/protocol/catalog/locks.ts LOCK_MS', 'xfs/protocol/catalog/locks'],
  ['xfs/protocol/catalog/handlers/mount-commands.ts SESSION_MS', 'xfs/protocol/catalog/mounts'],
  ['xfs/protocol/catalog/handlers/multipart-commands.ts MULTIPART_MS', 'xfs/protocol/catalog/keys'],
  ['xfs/protocol/catalog/history/trash.ts TRASH_COUNT_MAX', 'xfs/protocol/catalog/history'],
  ['xfs/protocol/catalog/removal-messages.ts TRASHED_COUNT_MAX', 'xfs/protocol/catalog/trashed-volumes'],
  ['xfs/protocol/catalog/mount-sessions.ts WRITING_MS', 'xfs/protocol/catalog/writers'],
  ['xfs/protocol/catalog/mount-sessions.ts WRITING_COUNT_MAX', undefined],
  ['xfs/protocol/catalog/history/change-log.ts CHANGES_COUNT_MAX', 'xfs/protocol/catalog/history'],
  ['overlay/replica/raft/replica.ts IN_USE_MS', undefined],
  ['aem/protocol/log/log-use.ts START_MS', 'aem/protocol/log/log-use'],
  ['aem/protocol/log/log-use.ts LINGER_MS', 'aem/protocol/log/log-use'],
  ['aem/protocol/base/timing.ts FROZEN_MS_MAX', 'aem/protocol/controller/patience'],
  ['aem/protocol/controller/job-table.ts JOBS_COUNT_MAX', undefined],
  ['aem/protocol/jobspec/arrays/array-indexes.ts LISTED_COUNT_MAX', undefined],
  ['aem/data/folders/chunking.ts LARGE_FROM_BYTES', undefined],
  ['aem/data/folders/transfer.ts MISSING_COUNT_MAX', undefined],
  ['aem/data/results/entries.ts ENTRIES_COUNT_MAX', undefined],
  ['aem/execution/resume/moment.ts BUSY_COUNT_MAX', undefined],
  ['aem/execution/unlinked-files.ts DESCRIPTORS_COUNT_MAX', undefined],
  ['aem/execution/runners/journal-file.ts PAGE_COUNT', undefined],
  ['aem/execution/runners/runner-pool.ts JOURNAL_BYTES_MAX', undefined],
  ['aem/service/results/backup-receiver.ts ARRIVALS_COUNT_MAX', undefined],
  ['xfs/mount/session/inode-cache.ts CACHED_COUNT_MAX', undefined],
  ['xfs/protocol/catalog/bucket/shapes.ts PARTS_COUNT_MAX', undefined],
]
