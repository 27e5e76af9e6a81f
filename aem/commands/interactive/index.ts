export { registerInteractive } from './register.ts'
export { prepareAttachment } from './lazy.ts'
