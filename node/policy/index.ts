export { GridPolicy } from './grid-policy.ts'
export { startPolicies } from './start.ts'
export type { ApplicationPolicy } from './application-policy.ts'
