export { commands } from './fs.ts'
