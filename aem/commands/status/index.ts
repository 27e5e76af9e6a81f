export { registerStatus, statusActions } from './register.ts'
export type { FailuresReply } from './web-failures.ts'
export { show } from './show.ts'
export { whyNot } from './why.ts'
