export { captureChanges, tooLarge, type Capture } from './capture.ts'
export { OpenFiles } from './open-files.ts'
export { applyChanges } from './restore.ts'
