export { withUtcTimes } from './job-times.ts'
