export type { DownloadStatus } from './downloads.ts'
export { serveForGuest } from './guest-process.ts'
export { ConsoleServer } from './server.ts'
export type { ConsoleSession } from './sessions.ts'
