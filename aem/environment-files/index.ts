export { archiveOf } from './archive.ts'
export { collectEnvironmentFiles } from './collect.ts'
