export { appArmorProfile, needsAppArmorProfile } from './apparmor.ts'
export { applySetup } from './apply-setup.ts'
export { filesOf, findInstallation, programFilesOf, type Installation } from './installation.ts'
export {
  canManage,
  findService,
  managerOf,
  newService,
  readServiceFiles,
  removeService,
  writeService,
} from './installed.ts'
export {
  applyLaunch,
  keptVariables,
  readLaunch,
  rememberedFlags,
  restoreLaunch,
  saveLaunch,
  type Launch,
  type RememberedFlags,
} from './launch.ts'
export { findOldVersions, findVersionRecords, versionIdOf } from './old-versions.ts'
export { isDaemon, isShim, listProcesses, usesDirectory, type LocalProcess } from './processes.ts'
export { lookUpAccount, type Account } from './programs.ts'
export type { Service, ServiceDefinition, ServiceState } from './service.ts'
export {
  isStayingAwake,
  lacksSharedFile,
  planProfile,
  planSetup,
  planSetupRemoval,
  SHARED_FILES,
  type SetupChange,
  type SetupPart,
  type SetupTarget,
} from './setup.ts'
export { isWsl, WSL_WARNING } from './wsl.ts'
