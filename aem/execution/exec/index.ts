export type { RunningUnit } from './command.ts'
export { ExecSession, type ExecOutput } from './session.ts'
export { claimTerminalPrefix, consolePrefix, consoleRefusal, createConsole } from './console.ts'
export { startSession } from './services.ts'
