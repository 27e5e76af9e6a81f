export { archiveOf } from './archive.ts'
export { type EnvironmentFiles, collectEnvironmentFiles } from './collect.ts'
export { captureEnvironment, EDITABLES_DIRECTORY, editableInputs, type CapturedEnvironment } from './installed/index.ts'
export type { GpuBuild } from './gpu-build.ts'
