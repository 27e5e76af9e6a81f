import { X509Certificate } from 'node:crypto'
import type { Fetch } from '../../overlay/contract/index.ts'
import {
  GUEST_ACTION,
  GUEST_HEADER,
  renewAtMs,
  RoostError,
  STATEMENT_AGE_MS_MAX,
  type Plain,
} from '../../overlay/index.ts'
import { encode } from '../codec/index.ts'
import { findSharedSocket, isControlledByOwner, type ChosenDaemon, type SharedSocket } from '../data/index.ts'
import {
  loadMemberCertificate,
  openUser,
  signStatement,
  storeMemberCertificate,
  userIn,
  type User,
} from '../keys/index.ts'
import { socketFetch, type SocketFetchOptions } from './socket-fetch.ts'

export interface GuestOptions extends Pick<SocketFetchOptions, 'headersFor'> {
  readonly userDir: string
  readonly env: Readonly<Record<string, string | undefined>>
  readonly signal: AbortSignal
}

/** Returns a `fetch` for a shared daemon that identifies the user in every request. */
export function guestFetch(daemon: ChosenDaemon, options: GuestOptions): Fetch {
  const fetch = anonymousFetch(daemon, options)
  let header = { text: '', atMs: 0 }
  return async (input, init) => {
    const atMs = Date.now()
    if (Math.abs(atMs - header.atMs) > STATEMENT_AGE_MS_MAX / 2)
      header = { text: await signHeader(daemon, options.userDir), atMs }
    const given = init?.headers ?? (typeof input === 'object' && 'headers' in input ? input.headers : {})
    const headers = Symbol.iterator in given ? Object.fromEntries(given as Iterable<[string, string]>) : given
    return fetch(input, { ...init, headers: { ...headers, [GUEST_HEADER]: header.text } })
  }
}

/** Returns a `fetch` for a shared daemon. Each request first checks that the socket still belongs to the chosen account. */
export function anonymousFetch(daemon: ChosenDaemon, { env, ...options }: Omit<GuestOptions, 'userDir'>): Fetch {
  const { account } = daemon
  const hint = `ask ${account} to run \`roost up\` and \`roost node guests on\`; to stop using that daemon, run \`roost leave\``
  let socket: SharedSocket | undefined
  return async (input, init) => {
    if (!socket || !isControlledByOwner(socket)) socket = findSharedSocket(daemon, env)
    if (!socket)
      throw new RoostError('DAEMON_UNREACHABLE', `the daemon of ${account} is not running, or is no longer shared`, {
        hint,
      })
    return socketFetch(socket.path, { ...options, unreachableHint: hint })(input, init)
  }
}

async function signHeader({ node, grid: { fingerprint } }: ChosenDaemon, userDir: string): Promise<string> {
  const user = userIn(await openUser(userDir), fingerprint)
  await renewCertificate(user, fingerprint)
  const signed = await signStatement(user, fingerprint, {
    action: GUEST_ACTION,
    body: { node, uid: process.getuid?.() },
  })
  return Buffer.from(encode(signed as unknown as Plain)).toString('base64')
}

/** Renews a guest's certificate if that is due. No daemon can do so, because none has the key. */
async function renewCertificate(user: User, fingerprint: string): Promise<void> {
  const stored = loadMemberCertificate(user, fingerprint)
  if (!stored) throw new RoostError('NOT_MEMBER', 'you are not logged in', { hint: 'run `roost vo login`' })
  const wallMs = Date.now()
  if (wallMs < dueMsOf(stored)) return
  const { selfSign } = await import('../vo/index.ts')
  // Nodes take the member's name from the roster.
  await storeMemberCertificate(user, fingerprint, await selfSign(user.key, { role: 'member', name: user.id, wallMs }))
}

/** Returns when to renew a certificate, which for a damaged one is at once. */
function dueMsOf(certificate: Uint8Array): number {
  try {
    const { validFrom, validTo } = new X509Certificate(certificate)
    return renewAtMs({ fromMs: Date.parse(validFrom), untilMs: Date.parse(validTo) })
  } catch {
    return 0
  }
}
