export { alertsShape, alertWarnings, AlertWatch, factsOf, type Alerts } from './alerts.ts'
export { arranged, unarrangedText, type Arrangement, type Placed } from './arrangement.ts'
export {
  elementCountOf,
  ELEMENTS_COUNT_MAX,
  hasElement,
  sortIndexes,
  IndexSet,
  readArray,
  LISTED_COUNT_MAX,
  indexesOf,
  indexesText,
  type ArrayDescription,
  subsetText,
  ITEM_SEPARATOR,
  ITEMS_INPUT,
  itemsOrder,
  itemsOrderOf,
  type Each,
  type ItemsOrder,
  commandForItem,
  commandForRow,
  cellsOf,
  COLUMN_CHARS_MAX,
  COLUMNS_COUNT_MAX,
  eachField,
  takesMoreWords,
  usesParameters,
} from './arrays/index.ts'
export { attachedProcess, type AttachedProcess } from './attached.ts'
export { isImageName, isLabelName, isStaged, LABEL_NAME_RULE, type Isolation, type UnitLimits } from './basic-fields.ts'
export { defaultNameOf, simpleCommandsOf, startsWithAssignment, withoutAssignments } from './default-name.ts'
export { CHECKPOINTED_CODE, checkpointPlan, type CheckpointPlan } from './checkpoint-plan.ts'
export type { Dependency } from './dependencies.ts'
export { allocatedBytes, unitSizeOf, type JobDescription, type UnitSize } from './description.ts'
export { JOB_FIELDS, JOB_FILE_TYPE } from './job-fields.ts'
export {
  ARGUMENTS_COUNT_MAX,
  CORES_MAX,
  ENV_CHARS_MAX,
  ENV_COUNT_MAX,
  LABELS_COUNT_MAX,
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
  effectiveWhere,
  needsOf,
  requirementOf,
  JOB_NETWORK_ATTRIBUTE,
  KERBEROS_ATTRIBUTE,
  kerberosTagOf,
  NETWORK_ONLY_FOR_ATTRIBUTE,
  OWNER_ONLY_ATTRIBUTE,
  USER_IDS_ATTRIBUTE,
  VOLUMES_ATTRIBUTE,
  type Need,
} from './requirements.ts'
export { readDescription } from './read-description.ts'
export { malformedJob, type FieldPath, mergeFields, type JobFields, type ValueType } from './fields/index.ts'
export {
  folderOrder,
  folderOrderOf,
  SHARED_ATTRIBUTE,
  SHARED_NAME_CHARS_MAX,
  type FolderOrder,
  type Snapshot,
  sandboxFileOf,
  sandboxUrl,
  type RemoteFile,
  type SandboxFile,
  variantsOf,
  volumeInputsOf,
  type VolumePath,
  volumePathOf,
  VOLUMES_COUNT_MAX,
  grantedPathsOf,
  volumesOf,
  isInPlace,
  isSystemDirectory,
  MOUNTS_ATTRIBUTE,
  pathsOverlap,
  mountsShape,
  type JobMount,
  FILE_URL,
  FTP_URL,
  isFileServerUrl,
  isStagingUrl,
  publicUrl,
  serverOf,
  SFTP_URL,
  URL_CHARS_MAX,
  urlBelow,
  loginsShape,
  stagingUrlsOf,
  transfersOf,
  type Login,
  type Logins,
  EARLIER_JOBS_MAX,
  earlierJobFor,
  RUN_LABELS,
  SAME_ELEMENT,
} from './staging/index.ts'
export { gpuConditionIn, gpuConditionsFor, type GpuLimits } from './gpu-build.ts'
export { gpuExpressions, gpuRequest, GPUS_MAX, gpusText, isSuitableGpu, type GpuRequest } from './gpus.ts'
export { hasJobPlugin, JOB_PLUGIN_ATTRIBUTES } from './job-plugin.ts'
export type { Notify } from './notify.ts'
export { defaultRetries, RETRIES_COUNT_MAX, type RetryCounts } from './retry.ts'
export { spanFault, spanOf, spanShape, timesText, type Span } from './span.ts'
export {
  splitFilePattern,
  isModuleName,
  moduleAttributes,
  supervisionOrderOf,
  supervisionShapes,
  type SupervisionOrder,
  taskCountOf,
  TASKS_MAX,
  tasksPerNode,
  type Tasks,
  SECRETS_INPUT,
  withoutSecrets,
  canonicalRegistry,
  DOCKER_HUB,
  formatImageReference,
  isRegistryImage,
  parseImageReference,
  type ImageReference,
  envFromShape,
  environmentRank,
  ENVIRONMENT_ARCHIVE,
  ENVIRONMENT_TOOLS_ATTRIBUTE,
  UNISOLATED_TOOLS_ATTRIBUTE,
  ENVIRONMENTS_ATTRIBUTE,
  ACTIVE_ENVIRONMENT,
  activePrefix,
  activeReference,
  isInstalledEnvironment,
  environmentKindOf,
  environmentTag,
  environmentToolOf,
  type EnvFrom,
  type EnvironmentTool,
  consoleOf,
  type Interactive,
  type PortMapping,
} from './runtime/index.ts'
export { OVERLAY_ROOT, overlayPathFault, overlayShape, type Overlay } from './runtime/index.ts'
export { canContinue } from './continuation.ts'
export { canResume, RESUMED_UNITS_MAX, resumeOf } from './resume.ts'
export {
  amend,
  CHANGE_NAMES,
  changedFields,
  changedLimit,
  changesShape,
  UNSETTLED_UPDATE,
  withTimeLimit,
  type Amendment,
  type JobChanges,
} from './changes.ts'
export { COPIES_MAX, serviceShape, type HealthCheck, type ServiceDescription } from './service.ts'
export {
  decoded,
  describeUnknownApplication,
  findApplication,
  mapJob,
  mapUri,
  quote,
  readSiteMappings,
  uriMapping,
  type Mappings,
  type SiteMappings,
  type UriMap,
} from './mappings.ts'
export type { ChildLimits } from './children.ts'
export { outlineOf, privateFieldsOf, withPrivateFields } from './outline.ts'
