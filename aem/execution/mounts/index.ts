export { hostViewOf, readMountRecord, volumeFileOf } from './mount-record.ts'
export { UnitMounts } from './unit-mounts.ts'
