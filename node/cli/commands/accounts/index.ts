export { addSshKey, createLoginTicket, inviteSelf, removeSshKey, sshKeys } from './credentials.ts'
export { guests } from './shared-daemon.ts'
export { enterGrid } from './login.ts'
export { grant, leaveAccount, logout, sessions } from './sessions.ts'
