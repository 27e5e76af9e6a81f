export { Reachability } from './reachability.ts'
