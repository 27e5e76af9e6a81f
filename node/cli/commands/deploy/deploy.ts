import { setTimeout as sleep } from 'node:timers/promises'
import { EXIT, Mutex, Semaphore } from '../../../../overlay/index.ts'
import type { NodeReport, Status } from '../../../api/index.ts'
import type { Flags } from '../../action.ts'
import { QuietExit } from '../../failure.ts'
import { get } from '../../request.ts'
import type { Session } from '../../session.ts'
import { readHosts, type Host } from './hosts.ts'
import { DeployedHost, type HostState, type StartedHost } from './deployed-host.ts'
import { sshShell } from './shells.ts'
import { switchVersion, UpgradeError } from './switch-version.ts'
import { BUILD_HINT, loadTarballs, type Tarball } from './tarballs.ts'
import { openTickets, type Tickets } from './tickets.ts'

/** Stays below sshd's default limit of 10 logins in progress, which a jump host applies to all of them. */
const PARALLEL_COUNT = 8
/** How long a machine has to show up in the grid. One that needs a relay or a proxy takes several dials. */
const REJOIN_MS = 90_000
const POLL_MS = 500

type Outcome =
  | ({ readonly result: 'installed' | 'upgraded' | 'current' } & Omit<StartedHost, 'sequence'>)
  | { readonly result: 'failed'; readonly error: string }

interface Deployment {
  readonly session: Session
  readonly tickets: Tickets
  /** Daemons restart one at a time, so that their groups stay available. */
  readonly restarts: Mutex
  /** The host that a restart has taken out of the grid. No further daemon is restarted then. */
  lost?: string
  /** Whether a host has come back with the new version. */
  isProven?: boolean
}

interface Target {
  readonly host: Host
  readonly remote: DeployedHost
  readonly say: (text: string) => void
  /** Resolves once the host has the new version's files. */
  readonly copied: Promise<{ readonly state: HostState; readonly tarball: Tarball }>
}

/** `roost deploy HOST...`: installs or upgrades roost over ssh, and joins each machine to this grid. */
export async function deploy(session: Session, destinations: readonly string[], flags: Flags): Promise<void> {
  const { output, signal } = session
  const hosts = await readHosts(destinations, flags)
  // Fail before packing if there is no grid to join.
  await session.node()
  output.progress('preparing the package')
  const tarballs = await loadTarballs((flags['package'] ?? []) as readonly string[], session.host.entry)
  const tickets = await openTickets(session, hosts.length, String(flags['role']))
  const deployment = { session, tickets, restarts: new Mutex() }
  const semaphore = new Semaphore(PARALLEL_COUNT)
  const failed = ({ message }: Error): Outcome => ({ result: 'failed', error: message })
  const targets = hosts.map((host) => {
    const say = (text: string): void => output.progress(`${host.destination}: ${text}`)
    const remote = new DeployedHost(sshShell(host.destination, { configFile: flags['sshConfig']?.toString(), signal }))
    return { host, remote, say, copied: semaphore.run(() => copyTo(remote, tarballs, say)) }
  })
  // A new protocol version splits the grid from the first restart to the last, so no copy may come between them.
  await Promise.allSettled(targets.map(({ copied }) => copied))
  const visit = async (target: Target): Promise<{ readonly host: string } & Outcome> => {
    const outcome = await deployTo(target, deployment).catch(failed)
    const notes = target.remote.isInspected ? await target.remote.tidy() : []
    const report = outcome.result === 'failed' ? outcome : { ...outcome, warnings: [...outcome.warnings, ...notes] }
    for (const text of report.result === 'failed' ? [report.error] : report.warnings) target.say(text)
    return { host: target.host.destination, ...report }
  }
  const reports = await Promise.all(targets.map((target) => semaphore.run(() => visit(target))))
  output.document({ hosts: reports })
  output.table(
    reports.map((one) => ({ host: one.host, result: one.result, ...describeNode(one) })),
    ['host', 'result', 'node', 'availability'],
  )
  if (reports.some((one) => one.result !== 'failed' && one.availability?.isStated === false))
    output.progress("to change a host's availability, deploy it again with --availability always or sometimes")
  await tickets.close()
  if (reports.every(({ result }) => result !== 'failed')) return
  output.progress('fix the hosts that failed, and repeat the command')
  throw new QuietExit(EXIT.failed)
}

function describeNode(outcome: Outcome): { readonly node: string; readonly availability: string } {
  if (outcome.result === 'failed') return { node: '', availability: '' }
  const { name, availability } = outcome
  return { node: name, availability: availability ? `${availability.kind} (${availability.reason})` : '' }
}

async function copyTo(remote: DeployedHost, tarballs: readonly Tarball[], say: Target['say']): Target['copied'] {
  const state = await remote.inspect(tarballs)
  const tarball = tarballs.find((one) => one.platform === state.platform)
  if (!tarball) throw new Error(`there is no tarball for ${state.platform}; for Linux, ${BUILD_HINT}`)
  if (!state.installed.includes(tarball.id)) {
    say('copying')
    await remote.install(tarball)
  }
  return { state, tarball }
}

async function deployTo({ host, remote, say, copied }: Target, deployment: Deployment): Promise<Outcome> {
  const { session, tickets, restarts } = deployment
  const { state, tarball } = await copied
  const daemon = await remote.findDaemon(tarball, state, tickets.fingerprint)
  const start = async (): Promise<Omit<StartedHost, 'sequence'>> => {
    say('starting')
    if (daemon.isOutdated) await switchVersion(remote, daemon, say)
    const { sequence, ...started } = await remote.join(daemon, host, await tickets.next(daemon.isJoined))
    await waitUntilSeen(session, started.id, sequence)
    return started
  }
  if (!daemon.isOutdated && !daemon.isRunning && state.current === '')
    return { result: 'installed', ...(await start()) }
  if (!daemon.isOutdated) return { result: state.current === tarball.id ? 'current' : 'upgraded', ...(await start()) }

  const isApart = await hasOtherProtocol(session, daemon.id)
  const upgrade = async (): Promise<Outcome> => {
    if (deployment.lost !== undefined) throw new Error(`not upgraded, because ${deployment.lost} has not come back`)
    try {
      const started = await start()
      deployment.isProven = true
      return { result: 'upgraded', ...started }
    } catch (error) {
      if (error instanceof UpgradeError && error.isDown && daemon.isRunning && (isApart || !daemon.isCutOff))
        deployment.lost = host.destination
      throw error
    }
  }
  // Taking turns cannot keep a quorum across protocol versions, so after one success the rest restart together.
  return (await restarts.run(async () => (isApart && deployment.isProven ? undefined : upgrade()))) ?? upgrade()
}

async function hasOtherProtocol(session: Session, id: string | undefined): Promise<boolean> {
  const { away = [] } = await get<Status>(session, '/status')
  return away.some((node) => node.id === id && node.protocol !== undefined)
}

/** Waits until this node has a descriptor from the host's running daemon. An older one may still say that it is alive. */
async function waitUntilSeen(session: Session, id: string, sequence: number): Promise<void> {
  const deadlineMs = performance.now() + REJOIN_MS
  let cause: unknown
  while (performance.now() < deadlineMs) {
    try {
      const node = await get<NodeReport>(session, `/nodes/${encodeURIComponent(id)}`)
      if (node.state === 'alive' && node.sequence >= sequence) return
    } catch (error) {
      // The node is not known yet, or this machine's own daemon is the one that restarts.
      cause = error
    }
    await sleep(POLL_MS, undefined, { signal: session.signal })
  }
  throw new UpgradeError(
    `its daemon is running, but has not reached the grid within ${REJOIN_MS / 1_000} s; run \`roost node net check\` there`,
    { isDown: true, cause },
  )
}
