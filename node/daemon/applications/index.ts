export { requireAllowed } from './access.ts'
export { DaemonApplications } from './applications.ts'
export { JobSockets } from './job-sockets.ts'
export { Tunnels } from './tunnels.ts'
