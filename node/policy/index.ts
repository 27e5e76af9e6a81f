export { GridPolicy } from './grid-policy.ts'
