export { APPTAINER_STAND_IN_PATH, probeApptainer, writeApptainerFiles, type Apptainer } from './apptainer.ts'
export { packEnvironment } from './environment.ts'
export { enterView, hasCompleteView } from './enter.ts'
export { findIsolation, probeProgram } from './find.ts'
export {
  GPU_DRIVER_PATH,
  type GpuAccess,
  isBelow,
  NOBODY,
  SYSTEM_PATHS,
  type SharedMount,
  type IsolatedView,
  type Isolator,
  type UnitUser,
  type HostMount,
} from './isolator.ts'
export { CONTAINER_ROOT } from './enter-command.ts'
export { guardPrefix, guardProblem, prepareGuard, type Relay } from './guard.ts'
export { ownsPort, servePortRegistry } from './port-registry.ts'
export { prepareOverlay } from './overlay.ts'
export { pidPlaceOf } from './process-ids.ts'
