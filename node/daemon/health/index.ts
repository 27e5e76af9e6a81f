export { checkHealth, type HealthDependencies } from './health.ts'
export { checkNetwork, describeReach } from './net-check.ts'
export { listLinks, measureLink } from './links.ts'
export { TURNED_AWAY } from './membership-check.ts'
