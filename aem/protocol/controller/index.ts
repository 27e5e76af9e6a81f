export type { JobOptions } from './controller-ports.ts'
export { JobController } from './controller.ts'
export { EndWatcher } from './end-watcher.ts'
export { ProgressWatcher } from './progress-watcher.ts'
