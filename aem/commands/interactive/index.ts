export { registerInteractive } from './register.ts'
