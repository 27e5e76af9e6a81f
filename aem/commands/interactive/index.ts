export { registerInteractive } from './register.ts'
export { loadPorts, prepareAttachment } from './lazy.ts'
