export type { Taken } from './leader.ts'
export type { ChangeEnd } from './member-changes.ts'
export { Replica, type ReplicaStatus } from './replica.ts'
