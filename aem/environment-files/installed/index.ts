export { captureEnvironment, type CapturedEnvironment } from './capture.ts'
export { EDITABLES_DIRECTORY, editableInputs } from './editables.ts'
