export { readArchive, type Manifest } from './archive.ts'
export { createBackup, type BackupOptions } from './create.ts'
export { markRestored, resetIdentity } from './replace.ts'
export { restoreBackup } from './restore.ts'
