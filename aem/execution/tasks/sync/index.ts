export { SandboxReplica } from './sandbox-replica.ts'
export { SandboxSync } from './sandbox-sync.ts'
export { restoreSyncState, withSyncStateInside } from './carried-state.ts'
