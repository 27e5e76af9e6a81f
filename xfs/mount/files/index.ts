export { Descriptions } from './descriptions.ts'
export { FileTable } from './file-table.ts'
export { LockTable } from './lock-table.ts'
export { withMetadata, type OpenFile } from './open-file.ts'
