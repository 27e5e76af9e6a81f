export type {
  Attachable,
  AvoidedNodes,
  Comparison,
  FileChange,
  FileOrigin,
  SettingChange,
  Job,
  JobList,
  JobSummary,
  OutputFiles,
  ResultPlan,
  Submitted,
  Top,
  UsageSums,
  Why,
  Prospect,
} from './http/index.ts'
export type { Coverage } from './peers/index.ts'
export type { JobApp } from './routes/index.ts'
export { startJobs } from './start.ts'
export { JOB_PLUGIN_ATTRIBUTES } from '../protocol/index.ts'
