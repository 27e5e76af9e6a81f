export { DaemonSessions } from './sessions.ts'
export { Enrolment } from './enrolment.ts'
export { SharedListener } from './shared-listener.ts'
