export { registerResources } from './register.ts'
export { printDrift } from './verify.ts'
