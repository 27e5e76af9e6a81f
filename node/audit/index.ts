export { DaemonAudit } from './daemon-audit.ts'
