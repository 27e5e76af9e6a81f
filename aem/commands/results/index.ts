export { registerResults } from './register.ts'
export { watchJob } from './watch.ts'
