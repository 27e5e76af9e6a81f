export { ChangeLog } from './change-log.ts'
export { canonicalPath, isAtOrBelow, maySee } from './locations.ts'
export {
  historyCommands,
  historyQueries,
  historyReplies,
  UNDELETED_COUNT_MAX,
  type ChangeEvent,
  type TrashEntry,
} from './messages.ts'
export { Trash } from './trash.ts'
