export { parseJobText, parseJobTexts } from './formats.ts'
export { orderJobs, type Link, type OrderedJob } from './job-order.ts'
export { JOB_TEXT_BYTES_MAX, jobTextTooLong, type JobText, type ReadIncluded, type ReadOptions } from './job-text.ts'
export { formatJobs, JOB_FORMATS } from './write/index.ts'
export {
  decodeScript,
  dependencyFields,
  optionsNamed,
  SBATCH_OPTIONS,
  SCRIPT_BYTES_MAX,
  slurmBytes,
  NEXTFLOW_LABEL,
  NEXTFLOW_WRAPPER,
} from './script/index.ts'
export type { Invocation, LocalFiles } from './invocation.ts'
export { slurmSeconds } from './batch-time.ts'
export { quote } from './shell.ts'
export { expectsSlurm } from './script/index.ts'
