export { checkHealth, type HealthDependencies } from './health.ts'
export { checkNetwork, describeReach } from './net-check.ts'
