export {
  ELEMENTS_COUNT_MAX,
  groupsOf,
  indexesOf,
  indexesText,
  progressText,
  type ArrayDescription,
  type ArrayProgress,
  type ElementGroup,
} from './array/index.ts'
export type { Condition } from './after.ts'
export { attemptsOf, type Attempt, type AttemptUnit } from './attempts.ts'
export {
  CHECKPOINTERS_ATTRIBUTE,
  CONTAINERS_ATTRIBUTE,
  IMAGES_ATTRIBUTE,
  ISOLATION_ATTRIBUTE,
  isImageName,
  isLabelName,
  LABEL_NAME_WORDS,
  promisedBytes,
  readDescription,
  requirementOf,
  USER_IDS_ATTRIBUTE,
  VOLUMES_ATTRIBUTE,
  type JobDescription,
} from './description.ts'
export type { AttachedProcess } from './attached.ts'
export { Backoff } from './backoff.ts'
export {
  BoardKeeper,
  boardNameOf,
  boardReply,
  BOARDS_KIND,
  Boards,
  JobBoard,
  LoneJobs,
  type BoardAsker,
  type BoardCommand,
  type BoardHead,
  type BoardInputs,
  type BoardMark,
  type BoardReplica,
  type BoardReply,
} from './boards/index.ts'
export { HOLDERS_COUNT_MAX, signMandate, type Mandate } from './mandate.ts'
export { CHECKPOINT_ACTION, MIGRATE_ACTION, RESTART_ACTION } from './checkpoint-wishes.ts'
export {
  CHECKPOINTED_CODE,
  type CheckpointPlan,
  type Checkpoints,
  type PastCheckpoint,
  type SavedState,
} from './checkpoints/index.ts'
export { JOBS_COUNT_MAX, type JobOptions } from './controller.ts'
export {
  FINAL_STATES,
  isFinal,
  JOB_STATES,
  RETRY_CAUSES,
  parseJobEvent,
  publicEvent,
  type FinalState,
  type JobEvent,
  type JobHappening,
  type JobState,
} from './events.ts'
export { FEED_BUFFER_COUNT_MAX, FEED_READ_MS, JobFeed, type FeedSource } from './feed.ts'
export { EXEC_ACTION, readExec, readTerminalSize, type Exec, type TerminalSize } from './exec.ts'
export { describeExit } from './exit-words.ts'
export { malformedJob, type FieldPath } from './field-reader.ts'
export {
  elementIdOf,
  isJobId,
  JOB_ID_CHARS,
  jobIdOf,
  parseElementId,
  parseUnitId,
  splitElement,
  submittedIdOf,
  unitIdOf,
  type JobId,
  type UnitId,
} from './ids.ts'
export { CONTROLLERS_ASKED_MAX } from './controller-search.ts'
export { JobService } from './job-service.ts'
export type { Governor } from './governors.ts'
export { isGrowing, lackOf, type Lack } from './lack.ts'
export { applyEvent, isUnitOver, viewOf, type JobView, type UnitState, type UnitView } from './job-view.ts'
export type {
  InputFile,
  Isolation,
  Launcher,
  Lineup,
  OutputStream,
  Publisher,
  RecoveredUnit,
  Saver,
  Saving,
  Suspender,
  UnitExit,
  UnitLimits,
  UnitOrder,
} from './launcher.ts'
export { OUTPUT_STREAMS } from './launcher.ts'
export type { MaintenanceWindow } from './maintenance.ts'
export { cpuMsOf, mostOf, type UnitUsage } from './unit-usage.ts'
export { isTrueRecord, usageRecord, type UsageRecord } from './accounting/index.ts'
export { MODIFY_ACTION } from './modification.ts'
export { jobWire, type JobReply, type JobRequest } from './messages.ts'
export { noticesIn, UNTOLD, type Notice, type Notify, type Told } from './notices/index.ts'
export { elementEvents, elementReader } from './orchestration/index.ts'
export type { Capacity, JobPorts, NodesPort } from './ports.ts'
export { EXIT_CODES, exitCodeOf, outcomeOf, type Outcome } from './outcome.ts'
export type { ReservationView } from './reserved-nodes.ts'
export { timesText, type Reserve, type Span } from './reserving/index.ts'
export { READ_ACTION, readReading } from './reading.ts'
export { sandboxFileOf, sandboxUrl, type RemoteFile, type SandboxFile } from './remote-files.ts'
export { RESIZE_ACTION, type Size } from './resize.ts'
export { NODE_LOSS_CHOICES, RETRIES_DEFAULT } from './retry.ts'
export {
  BOARD_STATEMENT_BYTES_MAX,
  EVENT_DATA_CHARS_MAX,
  EVENTS_COUNT_MAX,
  isEventName,
  NODES_MAX,
  plainBytes,
  STATEMENT_BYTES_MAX,
} from './shapes.ts'
export { SIGNAL_NUMBERS } from './signals.ts'
export { lineupOf, ownUnits, savedUnits } from './size.ts'
export { pastKeyOf } from './past-jobs.ts'
export type { GovernorStore, JobArchive, JobStore, LedgerStore, UnitStore } from './stores.ts'
export {
  CANCEL_ACTION,
  EVENT_ACTION,
  HOLD_ACTION,
  orderOf,
  readSubmission,
  RELEASE_ACTION,
  RESUME_ACTION,
  SIGNAL_ACTION,
  SUBMIT_ACTION,
  SUSPEND_ACTION,
  type CheckedStatement,
  type CheckStatement,
  type Submission,
} from './submission.ts'
export { applyUnitEvent, parseUnitEvent, type UnitEvent, type UnitHappening, type UnitStatus } from './unit-log.ts'
export { ENDED_BUT_KEPT, STATE_NAMES, type StateNames } from './state-names.ts'
export type { JobInputs, InputBytes } from './input-places.ts'
export { isPassing } from './hosting/index.ts'
export { volumeInputsOf, volumePathOf, volumesOf, type VolumePath } from './volume-files.ts'
export * from './why/index.ts'
