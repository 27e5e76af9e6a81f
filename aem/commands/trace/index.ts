export { registerTrace, traceActions } from './register.ts'
export { loadTrace } from './lazy.ts'
export type { HistoryReply, WrittenVersion } from './web-history.ts'
export type { RunsReply } from './web-runs.ts'
