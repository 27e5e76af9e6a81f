export {
  GENERATION_STRIDE,
  rebuildShape,
  splitGroupId,
  type OwnerRebuild,
  type Rebuild,
  type RecoveryOrders,
} from './generations.ts'
export { GroupRecovery, type GroupKind, type RecoveryHost } from './group-recovery.ts'
export type {
  ExportedFile,
  GroupContents,
  GroupHooks,
  GroupInspector,
  MergeNote,
  Outage,
  Rebuilding,
  RecoveryView,
  SetAsideBranch,
} from './hooks.ts'
export { isOwnersToGive, ownerOrderKey } from './owner-orders.ts'
export { assessQuorums, orderRebuild, replicaReportShape, type GroupQuorum, type SurveyedReplica } from './quorums.ts'
export { ReplicaCopy } from './replica-copy.ts'
