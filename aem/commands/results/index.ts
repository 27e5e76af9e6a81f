export { registerResults, resultActions } from './register.ts'
export { sharesOutput, watchJob } from './watch.ts'
export { checkSweepOptions, sweepOutputOf, type SweepOptions } from './sweep-output.ts'
export {
  awaitBackups,
  bringBack,
  finishJob,
  reportEnd,
  staleItemsOf,
  withEarlierResults,
  withStartLabel,
} from './finish.ts'
export { warnOfLikelyCauses } from './likely-causes.ts'
export type { ListedFile, ResultsReply } from './web-results.ts'
export { loadLogs, loadLosses, loadResultFiles } from './lazy.ts'
