export { SCRIPTS } from './sources.ts'
