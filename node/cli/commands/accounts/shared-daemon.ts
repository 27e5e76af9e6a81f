import { spawnSync } from 'node:child_process'
import { basename } from 'node:path'
import {
  HELLO_CONTEXT,
  RoostError,
  sharedDaemonHelloShape,
  type SharedDaemonHello,
  type Ticket,
} from '../../../../overlay/index.ts'
import { ask } from '../../../../lib/terminal/index.ts'
import { socketFetch } from '../../../client/index.ts'
import { findOwnSetting, type SettingKey } from '../../../config/index.ts'
import { listSharedSockets, sharedSocketName, type ChosenDaemon, type SharedSocket } from '../../../data/index.ts'
import { createCrypto, generateKey } from '../../../keys/index.ts'
import type { SharingReport } from '../../../api/index.ts'
import { get, send } from '../../request.ts'
import type { Session } from '../../session.ts'

/** Limits on what any local user can make a search cost. */
const HELLO_MS = 10_000
const HELLO_BYTES_MAX = 4_096
const SOCKETS_PER_ACCOUNT_MAX = 32

/** The settings that ask for a daemon of one's own. */
const DAEMON_SETTINGS: readonly SettingKey[] = [
  'port',
  'listen',
  'name',
  'announce',
  'connect',
  'mdns',
  'availability',
  'api-port',
  'labels',
]

export type SharedDaemon = ChosenDaemon & SharedDaemonHello

/** `roost node guests [on|off]` */
export async function guests(session: Session, [setting]: readonly string[]): Promise<void> {
  const { output } = session
  const report = await (setting === undefined
    ? get<SharingReport>(session, '/node/guests')
    : send<SharingReport>(session, 'PUT', '/node/guests', { isShared: setting === 'on' }))
  output.document(report)
  output.line(
    report.isShared
      ? 'other users of this machine can use this daemon, each as themselves'
      : 'only you can use this daemon',
  )
  const via = `--via ${accountOf(process.getuid?.() ?? 0)}`
  if (report.isShared)
    output.progress(`a new member runs \`roost join TICKET ${via}\`, and an existing one \`roost vo login ${via}\``)
}

/**
 * Chooses a shared daemon. Its account sees all that its guests do, and any user can offer one, so the user must name
 * the account unless it is root or its daemon issued the ticket. `others` are the accounts that could be named.
 */
export async function chooseSharedDaemon(
  { host }: Session,
  {
    ticket,
    via,
    chosen,
  }: {
    readonly ticket: Ticket | undefined
    readonly via: string | undefined
    readonly chosen: ChosenDaemon | undefined
  },
): Promise<{ readonly daemon: SharedDaemon | undefined; readonly others: readonly string[] }> {
  // A user who joins a second time, with another data directory, means to start a second daemon.
  const sockets = listSharedSockets(host.env).filter(
    ({ uid }) => via !== undefined || chosen || uid !== process.getuid?.(),
  )
  const byAccount = Map.groupBy(sockets, ({ uid }) => uid)
  const found = await Promise.all(
    [...byAccount.values()].flatMap((some) => some.slice(0, SOCKETS_PER_ACCOUNT_MAX).map(greet)),
  )
  const daemons = found.flat().filter(({ grid }) => !ticket || grid.fingerprint === ticket.fingerprint)
  const trusted = daemons.filter(({ uid, account, node }) => {
    if (via !== undefined) return via === account || via === String(uid)
    if (chosen) return uid === chosen.uid && node === chosen.node
    return uid === 0 || ticket?.addresses[0]?.endsWith(`/p2p/${node}`)
  })
  const required = via ?? chosen?.account
  if (required !== undefined && trusted.length === 0)
    throw new RoostError(
      'DAEMON_UNREACHABLE',
      `${required} shares no running daemon${ticket ? ` of the grid ${ticket.name}` : ''}`,
      {
        hint: 'ask them to run `roost node guests on`',
      },
    )
  if (new Set(trusted.map(({ grid }) => grid.fingerprint)).size > 1)
    throw new RoostError(
      'ID_AMBIGUOUS',
      `daemons of several grids are shared: ${trusted.map(({ grid }) => grid.name).join(', ')}`,
      {
        hint: "add a ticket, or the grid's address from `roost vo ssh-key`",
      },
    )
  return { daemon: trusted[0], others: [...new Set(daemons.map(({ account }) => account))] }
}

/**
 * Decides whether to use a shared daemon that the user has not named, instead of starting their own. Their settings
 * decide first, and then their answer on a terminal. A script gets root's, because root sees everything anyway. For
 * any other, it must choose.
 */
export async function acceptsSharedDaemon(
  { host: { env }, globals, output, signal }: Session,
  { account, uid }: SharedDaemon,
): Promise<boolean> {
  const setting = await findOwnSetting(DAEMON_SETTINGS, { env, configFile: globals.config })
  if (setting !== undefined) {
    output.progress(`starting your own daemon, because you set ${setting}; \`--via ${account}\` would use a shared one`)
    return false
  }
  if (output.json || !process.stdin.isTTY || !process.stderr.isTTY) {
    if (uid === 0) return true
    throw new RoostError(
      'USAGE',
      `${account} shares a daemon on this machine; if you use it, ${guestTermsText(account)}`,
      {
        hint: `add \`--via ${account}\` to use it, or \`--port 0\` to start your own`,
      },
    )
  }
  const question = `${account} shares a daemon on this machine. If you use it, ${guestTermsText(account)}.\nUse it instead of starting your own? [y/N] `
  const answer = await ask(question, signal).catch((cause: unknown) => {
    throw new RoostError('CANCELLED', 'interrupted before joining', { cause })
  })
  return /^y(es)?$/i.test(answer)
}

/** Says what being a guest of this account's daemon means. */
export function guestTermsText(account: string): string {
  return `no daemon of your own runs, and ${account} can see the files, secrets and volume keys that you send`
}

/** Returns the daemon behind a socket, or nothing if it does not prove that it listens there. */
async function greet({ path, uid }: SharedSocket): Promise<SharedDaemon[]> {
  try {
    const { body } = await socketFetch(path, { signal: AbortSignal.timeout(HELLO_MS), unreachableHint: '' })(
      '/guest/hello',
    )
    let bytes = Buffer.alloc(0)
    for await (const chunk of body ?? []) {
      bytes = Buffer.concat([bytes, chunk])
      if (bytes.length > HELLO_BYTES_MAX) return []
    }
    const hello = sharedDaemonHelloShape(JSON.parse(bytes.toString()), 'hello')
    const isProven = createCrypto(generateKey()).verify(
      hello.node,
      HELLO_CONTEXT,
      [uid, path],
      Buffer.from(hello.proof, 'base64url'),
    )
    return isProven && basename(path) === sharedSocketName(hello.node)
      ? [{ ...hello, uid, account: accountOf(uid) }]
      : []
  } catch {
    return []
  }
}

function accountOf(uid: number): string {
  const { status, stdout } = spawnSync('id', ['-nu', String(uid)], { encoding: 'utf8' })
  return status === 0 ? stdout.trim() : String(uid)
}
