export { archiveOf } from './archive.ts'
export { type EnvironmentFiles, collectEnvironmentFiles } from './collect.ts'
