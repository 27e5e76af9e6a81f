export { Batches } from './batches.ts'
export { several } from './several.ts'
