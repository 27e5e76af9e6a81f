export type { AttachableProcess } from './attaching.ts'
export type { BackEnd } from './back-end.ts'
export {
  BATCH_OPTIONS,
  BATCH_SYSTEMS,
  BatchLauncher,
  BatchQueue,
  recogniseBatchSystem,
  type BatchDependencies,
  type BatchOptions,
  type BatchSystem,
} from './batch/index.ts'
export { DOWNLOAD_OPTIONS, downloadFrom, type FileSource } from './download.ts'
export { ExecSession, type ExecOutput } from './exec/index.ts'
export { INPUTS_TIMEOUT_MS, type FetchInput, type FetchSaved, type SandboxSource } from './inputs.ts'
export { LAUNCHER_OPTIONS, LocalLauncher, type LauncherDependencies, type LauncherOptions } from './local-launcher.ts'
export { findMeans, type ExecutionMeans } from './means.ts'
export { readOutput, type ReadOutputOptions } from './output.ts'
export { hostIn } from './peers.ts'
export { listOutputs, openFile, openOutput, OUTPUT_FILES_MAX, type OutputFile } from './outputs.ts'
export { Patterns, patternsFault } from './patterns.ts'
export { packSandbox } from './sandbox-archive.ts'
export { UnitDirectory } from './unit-directory.ts'
export { borrowFor } from './volume-inputs.ts'
export { parseUserIds, USER_IDS_DEFAULT } from './user-ids.ts'
export { NOT_SAVED_NAME } from './process-checkpointers.ts'
export { requireKept } from './rotation.ts'
