export { parseJobText, parseJobTexts } from './formats.ts'
export { orderJobs, type Link, type OrderedJob } from './job-order.ts'
export { JOB_TEXT_BYTES_MAX, jobTextTooLong, type JobText, type ReadIncluded, type ReadOptions } from './job-text.ts'
export { formatJobs, JOB_FORMATS } from './write/index.ts'
