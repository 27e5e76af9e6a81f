export type { JobOptions } from './controller-ports.ts'
export { Controller } from './controller.ts'
export { Ends } from './end-watcher.ts'
export { JOBS_COUNT_MAX } from './job-table.ts'
