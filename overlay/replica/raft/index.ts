export type { Acceptance } from './leader.ts'
export type { ChangeOutcome } from './member-changes.ts'
export { Replica, type ReplicaStatus } from './replica.ts'
