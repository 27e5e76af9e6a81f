export { ItemLists } from './items.ts'
export { DOWNLOAD_OPTIONS, downloadFrom, type FileSource } from './download.ts'
export { HoldersDown, HolderWait, waitForHolders, type Waiter } from './holder-wait.ts'
export {
  fetchInputs,
  fetchRemoteInputs,
  INPUTS_TIMEOUT_MS,
  Staging,
  type FetchInput,
  type SandboxSource,
} from './inputs.ts'
export { copiedModes, listOutputs, openFile, openOutput, OUTPUT_FILES_MAX } from './outputs.ts'
export { Patterns, patternsFault } from './patterns.ts'
export { openVolumeFor } from './volume-inputs.ts'
export { accessTo, connectTo, type SecretValues } from './servers.ts'
export type { TransferLimits } from './download.ts'
