export {
  CHECKPOINT_ACTION,
  checkpointGapMs,
  isLeftToBeSaved,
  lastCheckpoint,
  MIGRATE_ACTION,
  nextCheckpoint,
  readMigration,
  readRestart,
  RESTART_ACTION,
  restarted,
} from './checkpoint.ts'
export { EXEC_ACTION, readExec, readTerminalSize, type Exec, type TerminalSize } from './exec.ts'
export { modifiedSpan, MODIFY_ACTION, readModification, type Modification } from './modify.ts'
export { READ_ACTION, readReading } from './read.ts'
export { RESIZE_ACTION, resized, type Asker } from './resize.ts'
