import { spawn, type ChildProcessByStdio } from 'node:child_process'
import type { Readable, Writable } from 'node:stream'
import { RoostError } from '../../../../../overlay/index.ts'

export type SshProcess = ChildProcessByStdio<Writable, Readable, Readable>

/** The parts of `sftp://USER@HOST:PORT`. */
export interface Account {
  readonly host: string
  readonly user?: string | undefined
  readonly port?: string | undefined
}

/**
 * Makes `ssh` never prompt, forward nothing, and detect a dead host within a minute. The user's configuration sets the
 * rest.
 */
const OPTIONS = [
  'BatchMode=yes',
  'ConnectTimeout=15',
  'ServerAliveInterval=15',
  'ServerAliveCountMax=3',
  'ForwardX11=no',
  'ForwardAgent=no',
  'PermitLocalCommand=no',
  'ClearAllForwardings=yes',
] as const

/**
 * Extracts the account from a URL. Throws `USAGE` for an invalid host or user, which `ssh` might parse as an option.
 */
export function accountOf(url: URL): Account {
  const host = decodeURIComponent(url.hostname).replace(/^\[(.*)\]$/, '$1')
  const user = decodeURIComponent(url.username)
  if (!/^[\w:][\w.:%-]*$/.test(host) || !/^([\w][\w.@+-]*)?$/.test(user))
    throw new RoostError('USAGE', `invalid SSH user or host ${JSON.stringify(`${user}@${host}`)}`)
  if (url.password !== '')
    throw new RoostError('USAGE', 'passwords in sftp: URLs are not supported', {
      hint: "set up key-based login for the daemon's user with `ssh-copy-id USER@HOST`",
    })
  return { host, ...(user !== '' && { user }), ...(url.port !== '' && { port: url.port }) }
}

/** Starts a host's `sftp` subsystem, using the current user's SSH keys and configuration. */
export function startSsh(account: Account): SshProcess {
  return spawn('ssh', sshArguments(account), { stdio: ['pipe', 'pipe', 'pipe'] })
}

/** Builds the arguments of `ssh`. `overrides` take precedence over the usual options. */
export function sshArguments({ host, user, port }: Account, overrides: readonly string[] = []): string[] {
  const options = [...overrides, ...OPTIONS].flatMap((option) => ['-o', option])
  const account = [...(user === undefined ? [] : ['-l', user]), ...(port === undefined ? [] : ['-p', port])]
  return ['-T', ...options, ...account, '-s', '--', host, 'sftp']
}
