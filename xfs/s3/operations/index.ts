export type { Account, Call, Grid, Reply } from './call.ts'
export { operationOf } from './table.ts'
