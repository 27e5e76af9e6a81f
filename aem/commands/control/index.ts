export { registerControl } from './register.ts'
