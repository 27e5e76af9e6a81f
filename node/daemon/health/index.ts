export { checkHealth, type HealthDependencies } from './health.ts'
export { describeReach } from './net-check.ts'
