export { registerTrace } from './register.ts'
export { loadTrace } from './lazy.ts'
