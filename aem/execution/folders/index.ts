export { SharedFileSystems } from './shared-file-systems.ts'
export { UnitFolders, type FolderAccess, type InputRestorer } from './unit-folders.ts'
export { WorkingCopy } from './working-copy.ts'
