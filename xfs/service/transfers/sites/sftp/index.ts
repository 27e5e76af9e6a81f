export { SftpSite } from './sftp-site.ts'
export { accountOf } from './ssh.ts'
export { sshWithLogin } from './ssh-login.ts'
