export {
  branchHeader,
  branchRecord,
  mergedState,
  type BranchRecord,
  type BranchStorage,
  type DamagedWork,
  type MergedState,
  type RefusedFile,
  type StoredBranch,
  type StoredOfflineWork,
} from './branch-storage.ts'
export { ConflictWatch, type ConflictNotice } from './conflict-watch.ts'
export { OfflineBranch } from './offline-branch.ts'
export { OFFLINE_WARNING } from './offline-rules.ts'
export { OfflineWork, type OfflineReport } from './offline-work.ts'
