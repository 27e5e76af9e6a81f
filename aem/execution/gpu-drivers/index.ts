export { cdiFilesOf, readCdiSpecs } from './cdi.ts'
export { searchDriverFiles } from './driver-files.ts'
export { planGpuAccess } from './driver-mounts.ts'
