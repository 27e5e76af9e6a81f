export { reportEmpty, requireCoverage, warnUnreached } from './coverage.ts'
export { placedOf, unitName } from './elements.ts'
export { after, shortId, usageText } from './format.ts'
export { fetchItemDirectories, itemDirectoriesOf } from './item-directories.ts'
export type { ItemList } from './item-files.ts'
export {
  earlyItemsOf,
  expandItems,
  itemFileOf,
  itemLabels,
  listItems,
  relistItems,
  UNLISTED_ITEM,
  type Expanded,
  type ItemTiming,
} from './items.ts'
export { readActionRequest, sendJobAction, sendJobActionToAll, type ActionTargets } from './job-action.ts'
export {
  allEvents,
  chunksOf,
  findJob,
  jobEnd,
  jobEvents,
  jobName,
  JOBS_COUNT_MAX,
  linesOf,
  requestJson,
  showJob,
  signedJob,
  unitOutput,
  type UnitName,
} from './job-api.ts'
export { leftOutNotes, type LeftOut } from './left-out.ts'
export {
  checkInputs,
  INPUT_BYTES_MAX,
  loadFolder,
  withFolder,
  type EarlyItems,
  type InputSource,
} from './job-inputs.ts'
export { forEachUntilFailure, REQUESTS_AT_ONCE } from './many-requests.ts'
export { reportInterruptions } from './interruptions.ts'
export { fetchNode, fetchNodes, loadNames, loadNodeNamer, nodesText, type Names, fetchPause } from './nodes.ts'
export { readingHeaders } from './read-authorization.ts'
export { findReservation, withReservation } from './reservation-name.ts'
export { isTransient, pause, RESUME_WITHIN_MS, resuming, type ResumePolicy } from './resuming.ts'
export { signalNamed } from './signal-name.ts'
export { refuseStrayPlaceholders } from './stray-placeholders.ts'
export { encodeStatement } from './statement.ts'
export {
  checkEnvironment,
  inputsOf,
  requireSelfContained,
  signJob,
  submitDescription,
  submitFromDirectory,
  type SubmittedJob,
  unreadable,
  warnIfUnderReplicated,
  type Submittable,
  refuseChild,
} from './submission.ts'
export { updateJob, withUpdates, type UpdateRequest } from './job-update.ts'
export { fetchQueues, withQueue } from './queues.ts'
export { estimateJob } from './estimate.ts'
export { findJobs, gridOfJob, withSameLast } from './job-grid.ts'
export { mapForSite, withMappings } from './mappings.ts'
export { fetchInputs, fetchItems } from './stored-inputs.ts'
