export { DaemonRecovery } from './daemon-recovery.ts'
export type { RecoveryDependencies } from './survey.ts'
