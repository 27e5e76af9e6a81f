export { Oracle, type KnownNodes } from './oracle.ts'
