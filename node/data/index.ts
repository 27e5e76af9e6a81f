export { DURABLE, isAlive, openDataDirectory, PID_FILE } from './data-directory.ts'
export type { DataDirectory, Store } from './data-directory.ts'
export {
  CLIENT_MARKER,
  GUEST_FILE,
  LOG_NAME,
  SCOPED_TOKENS_NAME,
  SOCKET_NAME,
  TOKEN_NAME,
  UPGRADE_DIRECTORY,
} from './names.ts'
export {
  cloneError,
  readMarker,
  removeMarker,
  requireComplete,
  requireStartable,
  writeMarker,
  type Marker,
} from './markers.ts'
export { mapDiskError } from '../../lib/common/disk/index.ts'
export { markGridState, switchGridState } from './grid-state.ts'
export { openLevel, SMALL_MEMORY } from './open-database.ts'
export type { RecoveringLevel } from './open-database.ts'
export {
  SYSTEM_CONFIG_DIRECTORY,
  configDirectoryPath,
  contextDataRoots,
  dataDirectoryPath,
  hasGrid,
  homeDataRoots,
  shortHostName,
  standardDirectories,
  stayAwakeFile,
} from './paths.ts'
export { createFileAtomic, makePrivateDirectory, syncDirectory, writeFileAtomic } from '../../lib/common/disk/index.ts'
export type { WriteFileOptions } from '../../lib/common/disk/index.ts'
export {
  chosenDaemonIn,
  findSharedSocket,
  isControlledByOwner,
  listSharedSockets,
  ownSharedDirectory,
  requireNotGuest,
  sharedSocketName,
} from './shared-sockets.ts'
export type { ChosenDaemon, SharedSocket } from './shared-sockets.ts'
export { isStampedWith, stampSocket } from './socket-stamp.ts'
