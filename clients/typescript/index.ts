export { Api, plainFetch, tokenFetch } from './api.ts'
export { requireExactNumbers } from './exact-numbers.ts'
export {
  JobHandle,
  type DiffOptions,
  type DownloadOptions,
  type JobTunnel,
  type LogOptions,
  type WaitOptions,
} from './job-handle.ts'
export { Objects, type ObjectChange, type SharedObject, type Transaction } from './objects.ts'
export { run, type RunOptions } from './run.ts'
export type { Subscription } from './subscription.ts'
export { Topic, type TopicMessage } from './topic.ts'
