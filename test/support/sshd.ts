import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { until } from './machine.ts'
import { findFreePort } from './ports.ts'

const SSHD = ['/usr/sbin/sshd', '/usr/bin/sshd', '/usr/local/sbin/sshd'].find(existsSync)

/** Whether an OpenSSH server is installed. */
export const hasSshd = SSHD !== undefined

export interface SshHost {
  /** `sftp://USER@HOST:PORT`. */
  readonly url: string
  /** A directory to prepend to `PATH`. Its `ssh` wrapper trusts this host and uses an authorised key. */
  readonly path: string
  end(): void
}

/** Starts an OpenSSH server on loopback for the current user, with newly generated keys. */
export async function startSshd(): Promise<SshHost> {
  const home = mkdtempSync(join(tmpdir(), 'roost-sshd-'))
  for (const key of ['host', 'user'])
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(home, key)])
  const port = await findFreePort()
  const { username } = userInfo()
  const settings = {
    ListenAddress: '127.0.0.1',
    Port: port,
    HostKey: join(home, 'host'),
    AuthorizedKeysFile: join(home, 'user.pub'),
    PidFile: 'none',
    StrictModes: 'no',
    UsePAM: 'no',
    PermitRootLogin: 'yes',
    PasswordAuthentication: 'no',
    Subsystem: 'sftp internal-sftp',
  }
  const text = Object.entries(settings).map(([name, value]) => `${name} ${value}\n`)
  writeFileSync(join(home, 'sshd_config'), text.join(''))
  // sshd needs this directory when it runs as root.
  if (process.getuid?.() === 0) mkdirSync('/run/sshd', { recursive: true })
  const sshd = spawn(SSHD!, ['-D', '-f', join(home, 'sshd_config'), '-E', join(home, 'log')], {
    stdio: 'ignore',
    detached: true,
  })
  writeFileSync(join(home, 'known_hosts'), `[127.0.0.1]:${port} ${readFileSync(join(home, 'host.pub'), 'utf8')}`)
  mkdirSync(join(home, 'bin'))
  const options = `-F none -i '${home}/user' -o IdentitiesOnly=yes -o UserKnownHostsFile='${home}/known_hosts'`
  writeFileSync(join(home, 'bin/ssh'), `#!/bin/sh\nexec ${which('ssh')} ${options} "$@"\n`, { mode: 0o755 })
  await until('sshd responds', () => answers(port))
  return {
    url: `sftp://${username}@127.0.0.1:${port}`,
    path: join(home, 'bin'),
    end() {
      process.kill(-sshd.pid!, 'SIGTERM')
      rmSync(home, { recursive: true, force: true })
    },
  }
}

function which(program: string): string {
  return execFileSync('sh', ['-c', `command -v ${program}`], { encoding: 'utf8' }).trim()
}

function answers(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port })
    socket.once('data', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}
