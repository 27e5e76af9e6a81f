export { registerResults } from './register.ts'
export { watchJob } from './watch.ts'
export { awaitBackups, bringBack, finishJob, withEarlierResults } from './finish.ts'
