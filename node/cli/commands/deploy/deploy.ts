import { EXIT, Mutex, parseTicket, Semaphore } from '../../../../overlay/index.ts'
import type { TicketReport } from '../../../api/index.ts'
import { requestInvite } from '../../../client/index.ts'
import type { Flags } from '../../action.ts'
import { QuietExit } from '../../failure.ts'
import { get, send } from '../../request.ts'
import type { Session } from '../../session.ts'
import { readHosts, type Host } from './hosts.ts'
import { RemoteHost, type StartedHost } from './remote-host.ts'
import { BUILD_HINT, loadTarballs, type Tarball } from './tarballs.ts'

/** Stays below sshd's default limit of 10 logins in progress, which a jump host applies to all of them. */
const PARALLEL_COUNT = 8
/** The ticket is cancelled at the end, so this matters only if the command is interrupted. */
const TICKET_MS = 6 * 3_600_000

type Outcome =
  | ({ readonly result: 'installed' | 'upgraded' | 'current' } & StartedHost)
  | { readonly result: 'failed'; readonly error: string }

interface Deployment {
  readonly tarballs: readonly Tarball[]
  readonly ticket: string
  /** Daemons restart one at a time, so that their groups stay available. */
  readonly restarts: Mutex
}

/** `roost deploy HOST...`: installs or upgrades roost over ssh, and joins each machine to this grid. */
export async function deploy(session: Session, destinations: readonly string[], flags: Flags): Promise<void> {
  const { output, signal } = session
  const hosts = await readHosts(destinations, flags)
  // Fail before packing if there is no grid to join.
  await session.node()
  output.progress('preparing the package')
  const tarballs = await loadTarballs((flags['package'] ?? []) as readonly string[], session.host.entry)
  const terms = { ttlMs: TICKET_MS, uses: hosts.length, role: String(flags['role']) }
  const { ticket, expiresAtMs } = await requestInvite((await session.location()).userDir, session.fetch, terms)
  const deployment = { tarballs, ticket, restarts: new Mutex() }
  const semaphore = new Semaphore(PARALLEL_COUNT)
  const visit = async (host: Host): Promise<{ readonly host: string } & Outcome> => {
    const say = (text: string): void => output.progress(`${host.destination}: ${text}`)
    const remote = new RemoteHost(host, { configFile: flags['sshConfig']?.toString(), signal })
    const outcome = await deployTo(remote, deployment, say).catch((error: Error): Outcome => ({
      result: 'failed',
      error: error.message,
    }))
    for (const text of outcome.result === 'failed' ? [outcome.error] : outcome.warnings) say(text)
    return { host: host.destination, ...outcome }
  }
  const reports = await Promise.all(hosts.map((host) => semaphore.run(() => visit(host))))
  output.document({ hosts: reports })
  output.table(
    reports.map((one) => ({ host: one.host, result: one.result, ...describeNode(one) })),
    ['host', 'result', 'node', 'availability'],
  )
  if (reports.some((one) => one.result !== 'failed' && one.availability?.isStated === false))
    output.progress("to change a host's availability, deploy it again with --availability always or sometimes")
  await cancelTicket(session, expiresAtMs)
  if (reports.every(({ result }) => result !== 'failed')) return
  output.progress('fix the hosts that failed, and repeat the command')
  throw new QuietExit(EXIT.failed)
}

function describeNode(outcome: Outcome): { readonly node: string; readonly availability: string } {
  if (outcome.result === 'failed') return { node: '', availability: '' }
  const { name, availability } = outcome
  return { node: name, availability: availability ? `${availability.kind} (${availability.reason})` : '' }
}

/** Closes the ticket if it has uses left. Its expiry, to the millisecond, identifies it. */
async function cancelTicket(session: Session, expiresAtMs: number): Promise<void> {
  const { tickets } = await get<{ tickets: TicketReport[] }>(session, '/vo/tickets')
  const open = tickets.find((one) => one.state === 'open' && one.expiresAtMs === expiresAtMs)
  if (open) await send(session, 'DELETE', `/vo/tickets/${open.id}`)
}

async function deployTo(
  remote: RemoteHost,
  { tarballs, ticket, restarts }: Deployment,
  say: (text: string) => void,
): Promise<Outcome> {
  const { platform, current, installed } = await remote.inspect()
  const tarball = tarballs.find((one) => one.platform === platform)
  if (!tarball) return { result: 'failed', error: `there is no tarball for ${platform}; for Linux, ${BUILD_HINT}` }
  if (!installed.includes(tarball.id)) {
    say('copying')
    await remote.install(tarball)
  }
  const start = (): Promise<StartedHost> => {
    say('starting')
    return remote.start(tarball, { ticket, fingerprint: parseTicket(ticket).fingerprint })
  }
  if (current === '') return { result: 'installed', ...(await start()) }
  if (current === tarball.id) return { result: 'current', ...(await start()) }
  return { result: 'upgraded', ...(await restarts.run(start)) }
}
