export { registerInteractive } from './register.ts'
export { loadExec, loadPorts, loadWebApp, prepareAttachment } from './lazy.ts'
