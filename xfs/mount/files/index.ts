export { Descriptions } from './descriptions.ts'
export { FileTable } from './file-table.ts'
export { LockTable } from './lock-table.ts'
export { withMetadata } from './open-file.ts'
