export { CheckpointFiles, CHECKPOINTS_BYTES_MAX, type SavedUnit } from './checkpoint-files.ts'
export { InputFiles } from './input-files.ts'
export { folderNotStored, FolderStore, snapshotKey, type SnapshotName } from './folder-store.ts'
export { toMajority } from './majority.ts'
