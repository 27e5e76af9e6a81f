export { Controller, JOBS_COUNT_MAX, type JobOptions } from './controller.ts'
export { Ends } from './end-watcher.ts'
