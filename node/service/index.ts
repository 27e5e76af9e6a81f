export { appArmorProfile, installAppArmorProfile, needsAppArmorProfile } from './apparmor.ts'
export { canManage, findService, managerOf, newService, removeService, writeService } from './installed.ts'
export {
  applyLaunch,
  keptVariables,
  readLaunch,
  rememberedFlags,
  saveLaunch,
  type Launch,
  type RememberedFlags,
} from './launch.ts'
export { lookUpAccount, type Account } from './programs.ts'
export type { Service, ServiceDefinition, ServiceState } from './service.ts'
export { isWsl, WSL_WARNING } from './wsl.ts'
