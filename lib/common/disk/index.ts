export { mapDiskError } from './disk-error.ts'
export {
  createFileAtomic,
  makePrivateDirectory,
  syncDirectory,
  writeFileAtomic,
  writeFileAtomicSync,
} from './write-file.ts'
export type { WriteFileOptions } from './write-file.ts'
export { Flusher, SINGLE_SYNCS_COUNT_MAX } from './flusher.ts'
export { LOG_RESERVE, requireSpaceToReopen, reserveLogSpace } from './database-space.ts'
export { isAbandonedPart, isPartName, partNameFor, partPrefixOf } from './part-names.ts'
export { StateFile, StateFileError } from './state-file.ts'
export { StateTable } from './state-table.ts'
export {
  descriptionFileOf,
  listRecovered,
  RECOVERED_DIRECTORY,
  RECOVERED_SUFFIX,
  type RecoveredDescription,
} from './recovered-files.ts'
export { holdSpareSpace, releaseSpareSpace } from './spare-space.ts'
