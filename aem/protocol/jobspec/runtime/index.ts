export {
  envFromShape,
  ENVIRONMENT_ARCHIVE,
  ENVIRONMENT_TOOLS_ATTRIBUTE,
  UNISOLATED_TOOLS_ATTRIBUTE,
  ACTIVE_ENVIRONMENT,
  activePrefix,
  activeReference,
  isInstalledEnvironment,
  environmentKindOf,
  environmentRank,
  ENVIRONMENTS_ATTRIBUTE,
  environmentTag,
  environmentToolOf,
  readEnvFrom,
  type EnvFrom,
  type EnvironmentTool,
} from './env-from.ts'
export { splitFilePattern } from './file-pattern.ts'
export {
  canonicalRegistry,
  DOCKER_HUB,
  formatImageReference,
  isRegistryImage,
  parseImageReference,
  type ImageReference,
} from './image-reference.ts'
export { consoleOf, readInteractive, type Interactive, type PortMapping } from './interactive.ts'
export { isModuleName, moduleAttributes, readModules } from './modules.ts'
export { readSecretNames, SECRETS_INPUT, withoutSecrets } from './secrets.ts'
export { readBackground, readGrace, readWarningSignal } from './stopping.ts'
export {
  supervisionNeeds,
  supervisionOrderOf,
  supervisionShapes,
  type Supervision,
  type SupervisionOrder,
} from './supervision.ts'
export { readTasks, taskCountOf, TASKS_MAX, tasksPerNode, type Tasks } from './tasks.ts'
export { OVERLAY_ROOT, overlayPathFault, overlayShape, readOverlay, type Overlay } from './overlay.ts'
