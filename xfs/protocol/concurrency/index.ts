export { Batches } from './batches.ts'
export { runConcurrently } from './run-concurrently.ts'
