export { GridPolicy } from './grid-policy.ts'
export { startPolicies, type Policies } from './start.ts'
export type { ApplicationPolicy } from './application-policy.ts'
