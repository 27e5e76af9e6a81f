export { inBackground, isStopping, reasonOf, retryForever, unlessStopping } from './background.ts'
export type {
  Launcher,
  Publisher,
  RecoveredUnit,
  ServiceCopies,
  Saver,
  Saving,
  Suspender,
  SavedChanges,
} from './launcher.ts'
export { LeaderContext, type Leadership } from './leadership.ts'
export { pauseFor, type AfterPause, type LendingPort } from './lending.ts'
export type {
  Capacity,
  FindAnswer,
  InputBytes,
  JobContext,
  JobInputs,
  JobPorts,
  KeyedJob,
  Keyring,
  CommonPorts,
  ControllerPorts,
  ReachedHosts,
  WorkerPorts,
  RemovalDeadline,
  JobProgress,
  MaintenanceWindow,
  NodesPort,
  GpusPort,
  OfferedGpu,
} from './ports.ts'
export type { ControllerEntry, ControllerStore, JobArchive, JobStore, LedgerStore, UnitStore } from './stores.ts'
export type { RangeJournal, RecoveredJournal } from './range-journal.ts'
export type { GridClaims, MachineLedger, UnitClaim, WaitingClaim } from './machine-ledger.ts'
export type { CheckpointOrder, CopyOrder, CopyState, KeepersPort } from './keepers.ts'
export type { KeptResults, Lot, ResultStore } from './results.ts'
