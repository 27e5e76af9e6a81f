export { exportArchive, streamArchive } from './export.ts'
export { importArchive } from './import.ts'
