export { ChangeLog } from './change-log.ts'
export { canonicalPath, isAtOrBelow, locate, maySee } from './locations.ts'
export { JOURNAL, Trash } from './trash.ts'
