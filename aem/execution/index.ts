export type { AttachableProcess } from './attaching.ts'
export type { BackEnd } from './back-end.ts'
export {
  BATCH_SYSTEMS,
  BatchLauncher,
  BatchQueue,
  recogniseBatchSystem,
  type BatchDependencies,
  type BatchSystem,
} from './batch/index.ts'
export { GpuMonitor, type GpuSettings, type GpuTester } from './gpus/index.ts'
export {
  accessTo,
  connectTo,
  type SecretValues,
  openVolumeFor,
  DOWNLOAD_OPTIONS,
  downloadFrom,
  listOutputs,
  copiedModes,
  openFile,
  openOutput,
  OUTPUT_FILES_MAX,
  Patterns,
  patternsFault,
  HoldersDown,
  HolderWait,
  waitForHolders,
  type FetchInput,
  type FileSource,
  type SandboxSource,
  type Waiter,
} from './staging/index.ts'
export { ExecSession, onceIsolated, startSession, type RunningUnit, type ExecOutput } from './exec/index.ts'
export { SharedFileSystems, type FolderAccess } from './folders/index.ts'
export { LAUNCHER_OPTIONS, LocalLauncher, type LauncherDependencies, type LauncherOptions } from './local-launcher.ts'
export { probeHost, type HostCapabilities, type OwnerRules } from './host-capabilities.ts'
export { loadKerberos, type KerberosSettings, type KerberosTickets } from './kerberos/index.ts'
export { JobTrials } from './trials/index.ts'
export { readOutput } from './output-reader.ts'
export { hostsIn, unitHostsOf } from './peers.ts'
export { isRunning, markOf, type ProcessMark } from './system/index.ts'
export { BOOT_ID, RUNNER_NAME, UnitDirectory } from './unit-directory.ts'
export { parseUserIds, USER_IDS_DEFAULT, type UserIds } from './user-ids.ts'
export { NOT_SAVED_NAME } from './process-checkpointers.ts'
export { keptFrom, requireKept } from './output-rotation.ts'
export { readSecrets, removeSecrets } from './unit-secrets.ts'
export { Environments } from './environments/index.ts'
export {
  discardBaseline,
  flushUnit,
  hasBaseline,
  mayBeTruncated,
  holdsMergedElements,
  listMergedElements,
  recordInherited,
  redirectVariables,
  SandboxResults,
  sealResults,
  visitAll,
  Selector,
  UnitLog,
  withBaselineInside,
  type Sandbox,
  type UnitResults,
} from './results/index.ts'
export {
  ModuleCatalog,
  stepMessageSchema,
  StepService,
  withSyncStateInside,
  SandboxReplica,
  type SendToUnit,
} from './tasks/index.ts'
export { CgroupPool, OuterGroup } from './cgroup/index.ts'
export { MemoryGauge } from './metering/index.ts'
export { sizesBelow } from './disk-quotas.ts'
export { UnlinkedFiles } from './unlinked-files.ts'
export { LENT_MEMORY_EXHAUSTED } from './kernel-kills.ts'
export {
  CpuAffinity,
  cpuDemandOf,
  findLentProcesses,
  isMemoryShort,
  processesOfUnits,
  StarvationMeter,
  GuestPriority,
  OwnerCpuMeter,
  OwnerIdleMeter,
} from './lending/index.ts'
export { transferLimitsOf } from './confinement.ts'
export type { TransferLimits } from './staging/index.ts'
export {
  guardProblem,
  isBelow,
  ownsPort,
  SYSTEM_PATHS,
  type Relay,
  type SharedMount,
  type UnitUser,
} from './isolation/index.ts'
export { traceOf } from './suspension.ts'
export { findProcesses } from './unit-processes.ts'
export { type SetupDependencies } from './unit-setup.ts'
export type { JournaledElement } from './runners/index.ts'
export { SAVED_NAME } from './environment.ts'
export { Remover } from './system/index.ts'
