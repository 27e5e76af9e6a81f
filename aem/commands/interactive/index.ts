export { registerInteractive } from './register.ts'
export { loadExec, loadPorts, prepareAttachment } from './lazy.ts'
