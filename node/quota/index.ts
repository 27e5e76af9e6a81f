export { startQuotas } from './start.ts'
export type { QuotaAdmin } from './quota-admin.ts'
export { QueueAdmin } from './queue-admin.ts'
