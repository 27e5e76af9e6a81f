export { DaemonRecovery } from './daemon-recovery.ts'
export type { RecoveryDependencies } from './survey.ts'
export type { Finding, Revocation } from './revocation.ts'
