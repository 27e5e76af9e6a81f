export { captureChanges, tooLarge, type Capture, type Kill } from './capture.ts'
export { OpenFiles } from './open-files.ts'
export { applyChanges } from './restore.ts'
export { captureSandbox, restoreSandbox, type SandboxEntry } from './sandbox.ts'
