export { ChangeLog } from './change-log.ts'
export { canonicalPath, isAtOrBelow, locate, maySee } from './locations.ts'
export { Trash } from './trash.ts'
export { Lineage } from './lineage.ts'
