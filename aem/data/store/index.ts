export { InputFiles } from './input-files.ts'
export { folderNotStored, FolderStore, snapshotKey, type SnapshotName } from './folder-store.ts'
export { toMajority } from './majority.ts'
