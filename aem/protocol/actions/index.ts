export {
  awaitsFinalCheckpoint,
  checkpointGapMs,
  lastCheckpoint,
  nextCheckpoint,
  readMigration,
  readRestart,
  restarted,
} from './checkpoint.ts'
export { DEFAULT_SHELL, EXEC_ACTION, NETWORK_ID_SCRIPT, type Exec, readExec, type TerminalSize } from './exec.ts'
export {
  isForcedIn,
  JOB_ACTIONS,
  readActionBody,
  readEvent,
  readSignal,
  signedNameOf,
  type JobAction,
} from './job-actions.ts'
export { modifiedSpan, readModification, type Modification } from './modify.ts'
export { READ_ACTION, readReading } from './read.ts'
export { requeued } from './requeue.ts'
export { resized, type Requester } from './resize.ts'
export { amendmentFor, readUpdate } from './update.ts'
