export type { HeldLocks, LockedFile } from './lock-schemas.ts'
export { FILE_ROUTES, type FileApp } from './app.ts'
export type {
  FileChange,
  FileEntries,
  FileEntry,
  FileNames,
  FileChunks,
  FoundFiles,
  StoreList,
  VolumeHealth,
  VolumeList,
  VolumeReport,
  Writable,
} from './schemas.ts'
export type { Recalls } from './archives/index.ts'
export type { ConflictList, ListedConflict } from './conflict-routes.ts'
export type { FileEvents, TrashPage } from './history-routes.ts'
export type { MergeOutcome } from './merge-routes.ts'
export type { SnapshotList } from './snapshot-routes.ts'
export type { FileMetadata, Readers, Subtree, SubtreeEntry, WrittenFiles } from './trees/index.ts'
export { startFiles } from './start.ts'
export type { DiskList, Scrubbed } from './maintenance-schemas.ts'
export type { NewTransfer, TransferLocation, TransferReport } from './transfers/index.ts'
export type { S3Key, S3KeyRequest, S3Listener, S3Report, S3Status } from './s3-routes.ts'
export type { SpaceList } from './space-routes.ts'
export { repairRateAttributes } from './repair-rate.ts'
export type { RemovedList, RemovedVolume } from './removal-routes.ts'
