export { registerS3 } from './definitions.ts'
