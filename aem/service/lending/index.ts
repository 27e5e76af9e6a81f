export { JobLending } from './job-lending.ts'
export { ProcessLimits } from './process-limits.ts'
export { requireNotPaused } from './pause-marks.ts'
export { GUEST_CHECK_MS } from './guest-watch.ts'
