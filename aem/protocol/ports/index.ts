export { inBackground, isStopping, reasonOf, surely, unlessStopping } from './background.ts'
export type { Launcher, Publisher, RecoveredUnit, Saver, Saving, Suspender } from './launcher.ts'
export { TenureWorld, type Tenure } from './leadership.ts'
export type {
  Capacity,
  FindAnswer,
  InputBytes,
  JobInputs,
  JobPorts,
  JobWorld,
  MaintenanceWindow,
  NodesPort,
} from './ports.ts'
export type { Governor, GovernorStore, JobArchive, JobStore, LedgerStore, UnitStore } from './stores.ts'
