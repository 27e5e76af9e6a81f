export { registerTes } from './register.ts'
