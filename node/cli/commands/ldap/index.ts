export { syncGroups } from './sync.ts'
