export { registerLaunch } from './register.ts'
