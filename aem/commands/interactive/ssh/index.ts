export { ssh, type SshOptions } from './ssh.ts'
