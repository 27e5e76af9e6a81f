export { alertsShape, AlertWatch, factsOf, type Alerts } from './alerts.ts'
export { arranged, unarrangedText, type Arrangement, type Placed } from './arrangement.ts'
export {
  elementCountOf,
  ELEMENTS_COUNT_MAX,
  hasElement,
  sortIndexes,
  indexesOf,
  indexesText,
  type ArrayDescription,
} from './array-indexes.ts'
export { attachedProcess, type AttachedProcess } from './attached.ts'
export { CHECKPOINTED_CODE, checkpointPlan, type CheckpointPlan } from './checkpoint-plan.ts'
export { DEPENDENCY_TYPES, type Dependency } from './dependencies.ts'
export {
  allocatedBytes,
  unitSizeOf,
  type Isolation,
  type JobDescription,
  type UnitLimits,
  type UnitSize,
} from './description.ts'
export {
  ARGUMENTS_COUNT_MAX,
  CORES_MAX,
  ENV_CHARS_MAX,
  ENV_COUNT_MAX,
  NAME_CHARS_MAX,
  PATH_CHARS_MAX,
  PRIORITY_MAX,
  RUN_CHARS_MAX,
  STAGE_COUNT_MAX,
  TIME_LIMIT_MS_MAX,
} from './limits.ts'
export {
  CHECKPOINTERS_ATTRIBUTE,
  CONTAINERS_ATTRIBUTE,
  IMAGES_ATTRIBUTE,
  ISOLATION_ATTRIBUTE,
  needsOf,
  requirementOf,
  USER_IDS_ATTRIBUTE,
  VOLUMES_ATTRIBUTE,
  type Need,
} from './requirements.ts'
export { isImageName, isLabelName, LABEL_NAME_RULE, readDescription } from './read-description.ts'
export { malformedJob, type FieldPath } from './field-reader.ts'
export {
  folderOrder,
  folderOrderOf,
  SHARED_ATTRIBUTE,
  SHARED_NAME_CHARS_MAX,
  type FolderOrder,
  type Snapshot,
} from './folder.ts'
export { gpuExpressions, gpuRequest, GPUS_MAX, gpusText, isSuitableGpu, type GpuRequest } from './gpus.ts'
export { JOB_FORMAT, JOB_FORMAT_ATTRIBUTE, needsFormat2 } from './job-format.ts'
export type { Notify } from './notify.ts'
export { sandboxFileOf, sandboxUrl, type RemoteFile, type SandboxFile } from './remote-files.ts'
export { NODE_LOSS_CHOICES, RETRIES_COUNT_MAX, RETRIES_DEFAULT, type RetryCounts } from './retry.ts'
export { spanFault, spanOf, spanShape, timesText, type Span } from './span.ts'
export { splitFilePattern } from './file-pattern.ts'
export { isModuleName, moduleAttributes } from './modules.ts'
export { supervisionOrderOf, supervisionShapes, type SupervisionOrder } from './supervision.ts'
export { taskCountOf, TASKS_MAX, tasksPerNode, type Tasks } from './tasks.ts'
export { destinationOf, volumeInputsOf, volumePathOf, VOLUMES_COUNT_MAX, volumesOf } from './volume-files.ts'
export { subsetText } from './array-subset.ts'
export { ITEM_SEPARATOR, ITEMS_INPUT, itemsOrder, itemsOrderOf, type Each, type ItemsOrder } from './each.ts'
export { commandForItem } from './placeholders.ts'
export { takesMoreWords, usesParameters } from './shell-text.ts'
export { mergeFields, type JobFields } from './merge-fields.ts'
export { SECRETS_INPUT, withoutSecrets } from './secrets.ts'
export {
  canonicalRegistry,
  DOCKER_HUB,
  formatImageReference,
  isRegistryImage,
  parseImageReference,
  type ImageReference,
} from './image-reference.ts'
export { FILE_URL, isStagingUrl, publicUrl, serverOf, SFTP_URL, URL_CHARS_MAX, urlBelow } from './staging-urls.ts'
export { loginsShape, stagingUrlsOf, transfersOf, type Login, type Logins } from './transfers.ts'
export {
  envFromShape,
  environmentRank,
  ENVIRONMENT_ARCHIVE,
  ENVIRONMENT_TOOLS_ATTRIBUTE,
  ENVIRONMENTS_ATTRIBUTE,
  environmentKindOf,
  environmentTag,
  environmentToolOf,
  type EnvFrom,
  type EnvironmentTool,
} from './env-from.ts'
export { EARLIER_JOBS_MAX, earlierJobFor, SAME_ELEMENT } from './earlier-jobs.ts'
export { consoleOf, type Interactive, type PortMapping } from './interactive.ts'
