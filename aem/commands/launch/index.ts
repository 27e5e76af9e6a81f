export { launchActions, registerLaunch, registerRun } from './register.ts'
export type { RerunReply } from './web-rerun.ts'
export type { SubmitReply } from './web-submit.ts'
export { submitLinked } from './linked.ts'
