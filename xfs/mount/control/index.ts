export { attach, detach, mountProblem } from './fusermount.ts'
export {
  CHILD_VARIABLE,
  findMount,
  requireSaved,
  startMountProcess,
  STATUS_NAME,
  syncMount,
  type MountOrder,
  type MountStatus,
} from './mount-process.ts'
export { LEASE_HEADER, leaseSignal, passFence } from './fence.ts'
