export { SandboxReplica } from './sandbox-replica.ts'
export { SandboxSync } from './sandbox-sync.ts'
