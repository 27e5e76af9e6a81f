export type { RunningUnit } from './command.ts'
export { ExecSession, type ExecOutput } from './session.ts'
