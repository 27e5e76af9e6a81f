export { Batches } from './batches.ts'
export { several } from './run-concurrently.ts'
