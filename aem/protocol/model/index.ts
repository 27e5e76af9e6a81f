export { applyEvent, leasedViewOf, viewOf } from './apply-event.ts'
export { arraysWithReruns, newestGroups } from './array-runs.ts'
export {
  countOf,
  groupsOf,
  elementStateOf,
  statesOfGroups,
  type ElementGroup,
  type ElementStates,
  positionOf,
  runningCountOf,
  stateAt,
  type ArrayProgress,
} from './array-progress.ts'
export { attemptsOf, type Attempt } from './attempts.ts'
export { hasSavedItself, savedStateOf } from './checkpoint-events.ts'
export {
  CHECKPOINT_KEEPERS_MAX,
  checkpointNumber,
  ROUND_STEPS,
  type RoundStep,
  type AfterCheckpoint,
  type SavedState,
  type EarlierFiles,
  type UnsavedAttempt,
} from './checkpoints.ts'
export {
  allows,
  delegatesOf,
  delegationShape,
  extendDelegation,
  EXTENSIONS_COUNT_MAX,
  extensionsShape,
  mayExtend,
  namesExactly,
  REPLICAS_COUNT_MAX,
  signatureShape,
  signDelegation,
  type Delegation,
} from './delegation.ts'
export { allocatedTo, demandOn } from './demand.ts'
export {
  ELEMENT_EVENTS_COUNT_MAX,
  FINAL_STATES,
  isFinal,
  JOB_STATES,
  parseJobEvent,
  upToEnd,
  RETRY_CAUSES,
  type ElementEvent,
  type AwaitedState,
  type FinalState,
  type JobEvent,
  type JobEventPayload,
  type Requested,
  type JobState,
} from './events.ts'
export { describeExit } from './exit-text.ts'
export { hasHiddenFailure, hideEventFailure, hideExitReason, hideFailure } from './hidden-failure.ts'
export {
  isActive,
  isRunning,
  isUnitOver,
  isUnitWanted,
  mayHoldLease,
  hasTakenInput,
  mayRetryLoss,
  jobNotFound,
  type JobUpdate,
  type JobView,
  reservedSizeOf,
  type ReservationView,
  type UnitView,
} from './job-view.ts'
export {
  HOLD_MS_MAX,
  jobWire,
  LEAVING_COUNT_MAX,
  RENEWED_COUNT_MAX,
  toReportedEvent,
  WAIT_MS_MAX,
  type Claim,
  type JobReply,
  type JobRequest,
  type QueuePlace,
  type ReportedEvent,
  BETTER_OFF_WAITING,
  placeQuery,
  queuePlace,
} from './messages.ts'
export { EXIT_CODES, exitCodeOf, isLost, outcomeOf } from './outcome.ts'
export { isGrowing, isUnplaced, needsNodes, inTurn, shortfallOf, type Shortfall } from './shortfall.ts'
export { absentUnits, ownUnits, peerListOf, readSize, runningUnits, savedUnits, type Size } from './size.ts'
export { STATE_NAMES, type StateNames } from './state-names.ts'
export {
  orderOf,
  ownsJobsOf,
  grantEndsOf,
  serviceGrantOf,
  SUBMISSION_FORMAT,
  SUBMIT_ACTION,
  usesUnallocatedGpus,
  type CheckedStatement,
  type CheckStatement,
  type Submission,
  branchOf,
  commitOf,
  readSubmission,
} from './submission.ts'
export { fractionOf, type UnitGpu } from './unit-gpu.ts'
export {
  applyUnitEvent,
  CONTROLLER_TIMEOUT_REASON,
  DISPLACED_REASON,
  hasEnded,
  parseUnitEvent,
  type Assignment,
  type UnitEvent,
  type UnitEventPayload,
  type UnitStatus,
} from './unit-log.ts'
export {
  spansNodes,
  elementOrderOf,
  principalOf,
  trustDomainOf,
  inputFiles,
  type InputFile,
  type PeerList,
  hasVolumeKeys,
  withoutVolumeKeys,
  withVolumeKeys,
  type UnitOrder,
} from './unit-order.ts'
export { isAuthenticRecord, KEPT_COUNT_MAX, recordOf, usageRecord, type UsageRecord } from './usage-record.ts'
export { VerifiedSubmission } from './verified-submission.ts'
export {
  awaitsEligibility,
  RECALL_REASON,
  describeDependency,
  describeMissed,
  hasMetAlternative,
  latestStartMs,
  missedDeadline,
  missedDependency,
  openConditions,
} from './eligibility.ts'
export { SUSPENDED_HOLD } from './event-text.ts'
export { allocationEndOf, isHeldForCommand } from './held-units.ts'
export { eventText, type EventFormat } from './event-text.ts'
export { elementEventsIn, placedInRange, publicEvent } from './public-event.ts'
export {
  isRangeEvent,
  PACKED_COUNT_MAX,
  packResults,
  RANGE_COUNT_MAX,
  rangeWith,
  SESSION_RANGES_MAX,
  SYNCED_COUNT_MAX,
  exitCodesIn,
  type ElementResult,
  type LeasedRange,
} from './ranges.ts'
export { earlierFilesOf, startOverWarning, unsavedAttemptOf, warningsIn, lastSavedAtMs } from './saved-files.ts'
export { expandRecord, resultsIn, PACKED_SPAN_MS, packedRecordsOf, type JournaledOutcome } from './range-usage.ts'
export { compacted, isOnStandby, replaced, vacanciesOf, withHealth } from './service-state.ts'
export {
  copyPermit,
  PERMIT_CONTEXT,
  permitBody,
  SERVE_ACTION,
  volumeClaimName,
  type CopyClaim,
  type CopyHealth,
  type CopyPermit,
} from './copy-permit.ts'
export { provesClaim } from './verify-permit.ts'
export type { Lineage } from './lineage.ts'
export { keeperList, KEEPERS_COUNT_MAX, needsFolder, needsKeepers } from './keepers.ts'
export { CUSTODY_NODES_MAX, CUSTODY_REPORTS_MAX, type CustodyOrder, type CustodyReport } from './custody-messages.ts'
export {
  extendChain,
  isChainTo,
  RECEIPT_CONTEXT,
  receiptChain,
  RECEIPTS_COUNT_MAX,
  type ReceiptChain,
} from './receipts.ts'
export { mayMerge, recordsResults, type Holding, type ResultRecord } from './result-record.ts'
export {
  countUnits,
  differenceOf,
  hasNoUnits,
  hasUnit,
  intersectionOf,
  partsOf,
  UNIT_SET_COUNT_MAX,
  unionOf,
  unitIdsIn,
  unitSetOf,
  type UnitSet,
} from './unit-set.ts'
export {
  JOB_KEY_BYTES,
  keyWrap,
  keyWraps,
  openBody,
  sealedOf,
  sealedShape,
  splitBody,
  unwrapKey,
  wholeBodyOf,
  wrapKey,
  WRAPS_COUNT_MAX,
  type KeyWrap,
  type SealCipher,
  type Sealed,
  type SignedBody,
} from './sealed.ts'
