export {
  checkpointParameter,
  copyOrderSchema,
  copyStateSchema,
  locatedSchema,
  savedSandboxSchema,
  savingJobSchema,
  type SavedSandbox,
  type SavingJob,
} from './checkpoints.ts'
export { jobParamsSchema, readingHeadersSchema, unitParamsSchema } from './common.ts'
export {} from './description.ts'
export {
  avoidedSchema,
  capacityReportSchema,
  forgivenSchema,
  waitSchema,
  whyBodySchema,
  whySchema,
  type AvoidedNodes,
  type NodeCapacity,
  type Why,
  prospectSchema,
  type Prospect,
} from './diagnostics.ts'
export { sentEventSchema, sentQuerySchema, sizeSchema, type SentEvent, type SentQuery } from './in-job.ts'
export {
  eventsQuerySchema,
  JOB_BYTES_MAX,
  jobListQuerySchema,
  jobListSchema,
  jobSchema,
  JOBS_LISTED_DEFAULT,
  JOBS_LISTED_MAX,
  submittedSchema,
  type EventsQuery,
  type Job,
  type JobList,
  type JobListQuery,
  type JobSummary,
  type Submitted,
} from './jobs.ts'
export {
  attachableSchema,
  attemptQuerySchema,
  execInputSchema,
  FILES_BYTES_MAX,
  filesSchema,
  outputQuerySchema,
  processParamsSchema,
  type Attachable,
  type AttemptQuery,
  type OutputFiles,
  type OutputQuery,
} from './units.ts'
export {
  metricsSchema,
  topSchema,
  topStreamQuerySchema,
  usageRecordsQuerySchema,
  usageSumsSchema,
  usageTotalsQuerySchema,
  type Top,
  type TopNode,
  type UsageQuery,
  type UsageSums,
  type UsageTotalsQuery,
} from './usage.ts'
export {
  backupListSchema,
  backupStatusSchema,
  resultFileRequestSchema,
  resultFilesRequestSchema,
  resultListRequestSchema,
  resultNodeSchema,
  resultPlanSchema,
  type BackupList,
  type ResultPlan,
} from './results.ts'
export {
  comparisonSchema,
  diffSchema,
  fileOriginSchema,
  originSchema,
  type Comparison,
  type FileChange,
  type FileOrigin,
  type SettingChange,
} from './trace.ts'
