import { join } from 'node:path'
import type { Fetch, Member } from '../../../../overlay/contract/index.ts'
import { asRoostError, isMemberName, RoostError, ticketPeer } from '../../../../overlay/index.ts'
import type { LoginPermit, Plain, Ticket, TicketContact } from '../../../../overlay/index.ts'
import { unitDurationFlagMs } from '../../../../lib/terminal/index.ts'
import { fetchStatus, loadGuestClient, makeDataDir, requireSameVersion } from '../../../client/index.ts'
import { decode, encode } from '../../../codec/index.ts'
import { gridIn } from '../../../config/index.ts'
import { chosenDaemonIn, GUEST_FILE, hasGrid, requireNotGuest, writeFileAtomic } from '../../../data/index.ts'
import type { SessionsReport } from '../../../api/index.ts'
import { openUser, removeLogin, storeMemberCertificate } from '../../../keys/index.ts'
import {
  isGridAddress,
  loginTicketSigner,
  memberInReply,
  PendingLogin,
  requestAdmission,
  selfSign,
} from '../../../vo/index.ts'
import type { Flags } from '../../action.ts'
import { get, send } from '../../request.ts'
import type { Session } from '../../session.ts'
import { clearPendingJoin } from '../pending-join.ts'
import { LOGGED_OUT } from './sessions.ts'
import { acceptsSharedDaemon, chooseSharedDaemon, guestTermsText, type SharedDaemon } from './shared-daemon.ts'
import { openSshKey } from './ssh-signer.ts'

const REPLY_BYTES_MAX = 16_384

/** The flags that ask for a daemon of one's own. */
const DAEMON_FLAGS = [
  'name',
  'listen',
  'port',
  'announce',
  'connect',
  'mdns',
  'boot',
  'availability',
  'network',
  'apiPort',
  'client',
  'cores',
  'memory',
  'gpus',
  'disk',
  'when',
]
const LIFETIME_MS_MAX = 3_650 * 86_400_000

interface Entry {
  readonly ticket: Ticket | undefined
  readonly flags: Flags
  /** Whether the user asked to join, rather than only to log in. */
  readonly isJoin: boolean
  /** Starts a daemon that joins with the ticket. */
  readonly start: () => Promise<void>
}

/** Gets the user into a grid: through their own daemon if it is in the grid, or else a shared one, or else a new one. */
export async function enterGrid(session: Session, { ticket, flags, isJoin, start }: Entry): Promise<void> {
  const { dataDir } = await (ticket ? session.settings() : session.location())
  const via = typeof flags['via'] === 'string' ? flags['via'] : undefined
  const wantsDaemon = DAEMON_FLAGS.some((name) => flags[name] !== undefined)
  const [grid, chosen] = [gridIn(dataDir), chosenDaemonIn(dataDir)]
  const isOtherGrid = ticket && grid && ticket.fingerprint !== grid.fingerprint
  if (ticket && (ticket.isLogin ? flags['sshKey'] && !isGridAddress(ticket) : flags['sshKey'] || flags['expires']))
    throw new RoostError(
      'USAGE',
      ticket.isLogin
        ? 'give either a ticket or --ssh-key, not both'
        : 'this ticket admits a new member; --ssh-key and --expires are for logins',
    )
  if (via !== undefined && (wantsDaemon || hasGrid(dataDir)))
    throw new RoostError('USAGE', '--via cannot be combined with a daemon of your own', {
      hint: 'leave out the flags that configure a daemon; if you have one, add `--context NEW-NAME`',
    })
  if (isOtherGrid || wantsDaemon) requireNotGuest(dataDir)
  if (hasGrid(dataDir))
    return isOtherGrid || (ticket && !ticket.isLogin) ? start() : logInAsOwner(session, { ticket, flags, isJoin })

  const { daemon, others = [] } = wantsDaemon ? {} : await chooseSharedDaemon(session, { ticket, via, chosen })
  if (daemon) {
    // Without a ticket, the user cannot start a daemon instead.
    const hasChoice = ticket && via === undefined && !chosen
    if (!hasChoice || (await acceptsSharedDaemon(session, daemon)))
      return enterAsGuest(session, daemon, { ticket, flags, isJoin })
  } else if (others.length > 0 && isJoin)
    // Any user can offer a daemon, so this must not keep a machine from joining.
    session.output.progress(
      `starting your own daemon, although ${others.join(' and ')} shares one; --via would use that`,
      'warning',
    )
  else if (others.length > 0)
    throw new RoostError('USAGE', `${others.join(' and ')} shares a daemon on this machine`, {
      hint: `its owner can see all that you do through it; if you trust them, add --via ${others.length > 1 ? 'ACCOUNT' : others[0]}, or else start your own with \`roost join TICKET\``,
    })
  if (!ticket?.isLogin) return start()
  await withPermit(session, { fingerprint: ticket.fingerprint, ticket, flags }, start)
  const member = await currentMember(session.fetch)
  if (member) session.output.line(`logged in as ${member.name}`)
}

async function logInAsOwner(session: Session, { ticket, flags, isJoin }: Omit<Entry, 'start'>): Promise<void> {
  const status = await fetchStatus(session.fetch)
  const current = !isJoin && (ticket || flags['sshKey']) ? undefined : await currentMember(session.fetch)
  if (current) return reportLogin(session, current, status.grid, { isNew: false })
  const member = await withPermit(
    session,
    { fingerprint: status.grid.fingerprint, node: status.id, ticket, flags },
    ({ pending, permit, witness }) =>
      send<Member>(session, 'POST', '/vo/sessions', { claim: pending.claim(permit, status), witness }),
  )
  reportLogin(session, member, status.grid, { isNew: true })
}

async function enterAsGuest(
  session: Session,
  daemon: SharedDaemon,
  { ticket, flags, isJoin }: Omit<Entry, 'start'>,
): Promise<void> {
  const { node, nodeName, grid, account } = daemon
  requireSameVersion(daemon, { version: session.host.version, sharedBy: account })
  const { userDir } = await session.settings()
  const current = await currentMember(
    (await loadGuestClient()).guestFetch(daemon, { userDir, env: session.host.env, signal: session.signal }),
  )
  if (current && !isJoin && (ticket || flags['sshKey']))
    throw new RoostError('ALREADY_JOINED', `you are already logged in as ${current.name}`, {
      hint: `run \`roost vo login --via ${account}\` to use that session, or \`roost vo logout\` to end it`,
    })
  const logIn = (): Promise<Member> =>
    withPermit(
      session,
      { fingerprint: grid.fingerprint, node, ticket, flags },
      async ({ pending, permit, witness }) => {
        const member = memberInReply(
          await enrol(session, daemon, witness, {
            type: 'login',
            claim: pending.claim(permit, { id: node, name: nodeName }),
          }),
        )
        await pending.complete(member, Date.now())
        return member
      },
    )
  const member = current ?? (await (ticket && !ticket.isLogin ? joinAsGuest(session, daemon, ticket) : logIn()))
  await rememberDaemon(session, daemon)
  reportLogin(session, member, grid, { isNew: !current, via: account })
  session.output.progress(`you are a guest: ${guestTermsText(account)}; stop with \`roost leave\``, 'warning')
}

/** Has the ticket or an SSH key sign a new key, and passes the result to `use`. `node` is a local node of the grid. */
async function withPermit<Result>(
  session: Session,
  {
    fingerprint,
    node,
    ticket,
    flags,
  }: { fingerprint: string; node?: string; ticket: Ticket | undefined; flags: Flags },
  use: (signed: { pending: PendingLogin; permit: LoginPermit; witness: TicketContact }) => Promise<Result>,
): Promise<Result> {
  const lifetimeMs =
    typeof flags['expires'] === 'string' ? unitDurationFlagMs('--expires', flags['expires']) : undefined
  if (lifetimeMs !== undefined && !(lifetimeMs >= 1_000 && lifetimeMs <= LIFETIME_MS_MAX))
    throw new RoostError('USAGE', '--expires: expected 1s to 3650d')
  const secret = ticket && !isGridAddress(ticket) ? ticket.secret : undefined
  const sign = secret ? loginTicketSigner(secret) : openSshKey(flags['sshKey']?.toString(), session.host.env).sign
  const witness =
    ticket && (secret || !node)
      ? { peer: ticketPeer(ticket), addresses: ticket.addresses }
      : { peer: node ?? '', addresses: [] }
  const pending = await PendingLogin.open((await session.settings()).userDir, fingerprint)
  const permit = await pending.permit(sign, witness.peer, lifetimeMs && Math.round(Date.now() + lifetimeMs))
  try {
    return await use({ pending, permit, witness })
  } catch (thrown) {
    if (asRoostError(thrown).code === 'CONFLICT') await pending.discard()
    throw thrown
  }
}

async function currentMember(fetch: Fetch): Promise<Member | undefined> {
  try {
    return (await get<SessionsReport>({ fetch }, '/vo/sessions')).member
  } catch (thrown) {
    if (LOGGED_OUT.includes(asRoostError(thrown).code)) return undefined
    throw thrown
  }
}

function reportLogin(
  { output }: Session,
  member: Member,
  { name, fingerprint }: SharedDaemon['grid'],
  { isNew, via }: { isNew: boolean; via?: string },
): void {
  output.document({ member, grid: { name, fingerprint }, via })
  output.line(
    `${isNew ? 'logged' : 'already logged'} in to ${name} as ${member.name}${via ? `, through the daemon of ${via}` : ''}`,
  )
  if (!isNew) output.progress('to log in on another machine, run `roost invite --self` here')
}

/** Has a shared daemon pass a join or login request on to a node, and returns the reply. */
async function enrol(
  { host: { env }, signal }: Session,
  daemon: SharedDaemon,
  contact: TicketContact,
  request: Plain,
): Promise<unknown> {
  const fetch = (await loadGuestClient()).anonymousFetch(daemon, { env, signal })
  const response = await fetch('/guest/enrol', {
    method: 'POST',
    body: encode({ ...contact, request }) as Uint8Array<ArrayBuffer>,
  })
  return decode(new Uint8Array(await response.arrayBuffer()), { bytesMax: REPLY_BYTES_MAX })
}

/** Makes the user a new member through a shared daemon, which never sees the ticket's secret. */
async function joinAsGuest(session: Session, daemon: SharedDaemon, ticket: Ticket): Promise<Member> {
  const { userDir, userName: name } = await session.settings()
  if (!isMemberName(name)) throw new RoostError('USAGE', `invalid member name ${JSON.stringify(name)}`)
  const user = await openUser(userDir)
  await requestAdmission(
    ticket,
    { node: daemon.node, nodeName: undefined, user, userName: name, isGuest: true },
    (addresses, request) => enrol(session, daemon, { peer: addresses[0]?.split('/').at(-1) ?? '', addresses }, request),
  )
  await storeMemberCertificate(
    user,
    ticket.fingerprint,
    await selfSign(user.key, { role: 'member', name, wallMs: Date.now() }),
  )
  await removeLogin(userDir, ticket.fingerprint)
  return { id: user.id, name }
}

/** Makes the user's later commands go to this daemon. */
async function rememberDaemon(session: Session, { uid, account, node, grid }: SharedDaemon): Promise<void> {
  const { dataDir } = await session.settings()
  makeDataDir(dataDir)
  await writeFileAtomic(join(dataDir, GUEST_FILE), `${JSON.stringify({ uid, account, node, grid }, undefined, 2)}\n`)
  clearPendingJoin(dataDir)
}
