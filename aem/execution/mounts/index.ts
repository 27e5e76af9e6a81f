export { hostViewOf, logCopyOf, readMountRecord, removeMountKeys, volumeFileOf } from './mount-record.ts'
export { UnitMounts } from './unit-mounts.ts'
