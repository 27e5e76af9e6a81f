export { registerControl, registerUpdate } from './register.ts'
