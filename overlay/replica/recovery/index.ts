export { GENERATION_STRIDE, rebuildShape, splitGroupId, type Rebuild, type RecoveryOrders } from './generations.ts'
export { GroupRecovery, type GroupKind } from './group-recovery.ts'
export type { ExportedFile, GroupContents, GroupHooks, GroupInspector, Outage, RecoveryView } from './hooks.ts'
export { assessQuorums, orderRebuild, replicaReportShape, type GroupQuorum, type SurveyedReplica } from './quorums.ts'
