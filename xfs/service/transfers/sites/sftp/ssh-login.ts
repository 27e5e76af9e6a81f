import { spawn } from 'node:child_process'
import { mkdtempSync, rm, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ServerAccess } from '../../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../../overlay/index.ts'
import { permittedHostOf } from '../outside-address.ts'
import { sshArguments, type Account, type SshProcess } from './ssh.ts'

const PRINT_SECRET = `printf '%s\\n' "$ROOST_SSH_SECRET"`
const ADD_KEY = `${PRINT_SECRET} | ssh-add -q - && exec ssh "$@"
echo 'the private key is invalid or needs a passphrase' >&2`

/**
 * Returns a function that starts `ssh` with the given login alone: no configuration file, key, agent, Kerberos ticket
 * or known host of the daemon's user applies. The secret is never written to disk. A key goes into a private agent that
 * ends with the connection, and a password is supplied through `SSH_ASKPASS`.
 */
export async function sshWithLogin(account: Account, access: ServerAccess): Promise<() => SshProcess> {
  const { secret, hostKeys = [] } = access
  if (account.user === undefined || secret === undefined || hostKeys.length === 0)
    throw new RoostError('EACCES', `\`stage.logins\` needs a user, a secret and a host key for ${account.host}`)
  const host = await permittedHostOf(account.host, Number(account.port ?? 22), access)
  const isKey = secret.includes('PRIVATE KEY-----')
  return () => {
    const directory = mkdtempSync(join(tmpdir(), 'roost-ssh-'))
    const [knownHosts, askPassword] = [join(directory, 'known_hosts'), join(directory, 'askpass')]
    writeFileSync(knownHosts, hostKeys.map((key) => `server ${key}\n`).join(''))
    if (!isKey) writeFileSync(askPassword, `#!/bin/sh\n${PRINT_SECRET}\n`, { mode: 0o700 })
    const options = [
      ...['HostKeyAlias=server', 'StrictHostKeyChecking=yes', 'CheckHostIP=no', 'GlobalKnownHostsFile=/dev/null'],
      `UserKnownHostsFile="${knownHosts}"`,
      // Naming any identity file turns off the default ones.
      `IdentityFile="${join(directory, 'absent')}"`,
      ...(isKey
        ? ['PreferredAuthentications=publickey']
        : ['PreferredAuthentications=password,keyboard-interactive', 'BatchMode=no', 'NumberOfPasswordPrompts=1']),
    ]
    const words = ['-F', '/dev/null', ...sshArguments({ ...account, host }, options)]
    const agent = isKey ? ['-a', join(directory, 'agent'), '/bin/sh', '-c', ADD_KEY, 'sh'] : []
    const env = {
      PATH: process.env['PATH'],
      ROOST_SSH_SECRET: secret,
      ...(!isKey && { SSH_ASKPASS: askPassword, SSH_ASKPASS_REQUIRE: 'force', DISPLAY: 'none' }),
    }
    // A detached process has no terminal on which it could prompt the machine's owner.
    const ssh = spawn(isKey ? 'ssh-agent' : 'ssh', [...agent, ...words], { env, detached: true })
    return ssh.once('close', () => rm(directory, { recursive: true, force: true }, () => {}))
  }
}
