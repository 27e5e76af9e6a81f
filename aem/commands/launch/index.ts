export { registerLaunch, registerRun } from './register.ts'
