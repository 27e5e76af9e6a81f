export { registerResults, resultActions } from './register.ts'
export { watchJob } from './watch.ts'
export { awaitBackups, bringBack, finishJob, withEarlierResults } from './finish.ts'
export type { ListedFile, ResultsReply } from './web-results.ts'
