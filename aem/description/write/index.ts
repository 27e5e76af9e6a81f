export { formatJobs, JOB_FORMATS } from './formats.ts'
