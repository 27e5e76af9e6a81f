export { DaemonSessions } from './sessions.ts'
export { Enrolment } from './enrolment.ts'
export { admitsGuests, SharedListener } from './shared-listener.ts'
