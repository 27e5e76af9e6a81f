export type { Acceptance } from './leader.ts'
export type { ChangeOutcome } from './member-changes.ts'
export { IN_USE_MS, Replica, type ReplicaStatus } from './replica.ts'
