import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { JOB_NETWORKS, type IsolationChange, type IsolationReport } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'

/** Matches what is meant as an IP address or subnet. The daemon checks the details. */
const ADDRESS = /^(\d+(\.\d+){3}|\[?[\da-f]*:[\da-f]*:[\da-f:.]*)[\d/\]:]*$/i

/** `roost node isolation [on|off]`. */
export async function setIsolation(session: Session, [state]: readonly string[], flags: Flags): Promise<void> {
  if (state !== undefined && state !== 'on' && state !== 'off')
    throw new RoostError('USAGE', `isolation can be on or off, not ${JSON.stringify(state)}`)
  const network = JOB_NETWORKS.find((name) => name === flags['network'])
  if (network !== flags['network']) throw new RoostError('USAGE', '--network must be internet, private, host or none')
  const proxy = flags['proxy'] as string | boolean | undefined
  // The daemon would refuse it too, but only after the request has reached its audit log.
  if (String(proxy).includes('@'))
    throw new RoostError('USAGE', '--proxy: leave out the login, which every job could read')
  if (proxy === '') throw new RoostError('USAGE', '--proxy is empty; give a URL, or use --no-proxy')
  if (state === undefined && network === undefined && proxy === undefined)
    return apply(session, flags['reset'] ? { type: 'reset' } : undefined)
  if (flags['reset']) throw new RoostError('USAGE', '--reset cannot be combined with another change')
  await apply(session, { type: 'set', network, proxy, ...(state && { enabled: state === 'on' }) })
}

/** Applies the `--network` of `up` or `join` to a daemon that is already running. */
export async function applyNetworkFlag(session: Pick<Session, 'host' | 'fetch'>, { network }: Flags): Promise<void> {
  if (network === undefined) return
  await send(session, 'POST', (await findIsolationRoute(session)).route, { type: 'set', enabled: true, network })
}

const REACH: Readonly<Record<IsolationReport['network'], string>> = {
  none: ', and have no network',
  internet: ', local services and LAN',
  private: ' and local services, but can reach your LAN and VPN',
  host: ", but can reach this machine's services and your LAN",
}

/** Tells the owner of a machine that has just joined what other members' jobs can reach. The first line sums it up. */
export function describeIsolation({ detail, network }: IsolationReport): string[] {
  return [
    `other members' jobs are isolated from your files${REACH[network]}; see \`roost node isolation\``,
    detail.replace(/^[^;]*; /, ''),
    ...(network === 'internet' ? ['open a server on your LAN to them with `roost node share ADDRESS:PORT`'] : []),
    ...(network === 'private' ? ['keep them off your LAN and VPN with `roost node isolation --network internet`'] : []),
  ]
}

/** `roost node share [PATH]`. */
export async function sharePath(session: Session, [target]: readonly string[], flags: Flags): Promise<void> {
  if (target === undefined && !flags['write']) return apply(session, undefined)
  await apply(session, sharing(target, flags['write'] ? 'write' : 'read'))
}

/** `roost node unshare PATH`. */
export async function unsharePath(session: Session, [target]: readonly string[]): Promise<void> {
  await apply(session, sharing(target, 'none'))
}

/** `roost node account MEMBER ACCOUNT`. */
export async function mapAccount(
  session: Session,
  [member = '', account]: readonly string[],
  flags: Flags,
): Promise<void> {
  if ((account === undefined) !== (flags['pool'] === true))
    throw new RoostError('USAGE', 'give either a local account or --pool')
  await apply(session, { type: 'account', member, account: account ?? null })
}

/** Returns the built-in plugin that isolates jobs, and the route of its settings. */
export function findIsolationRoute(session: Pick<Session, 'host'>): Promise<{ plugin: string; route: string }> {
  return findJobRoute(session, 'isolationRoute')
}

/** Finds a route that the built-in job plugin declares. */
export async function findJobRoute(
  { host }: Pick<Session, 'host'>,
  key: 'isolationRoute' | 'unitsRoute',
): Promise<{ plugin: string; route: string }> {
  for (const load of Object.values(host.builtInPlugins)) {
    const { name, [key]: route } = await load()
    if (route !== undefined) return { plugin: name, route: `/${name}${route}` }
  }
  throw new RoostError('PLUGIN_FAILED', 'no built-in plugin runs jobs')
}

function sharing(target: string | undefined, access: 'read' | 'write' | 'none'): IsolationChange {
  if (!target) throw new RoostError('USAGE', "missing required argument 'path'")
  const digits = /^(?:localhost|127\.0\.0\.1|\[::1\]):(\d+)$/.exec(target)?.[1]
  const isAddress = digits === undefined && ADDRESS.test(target) && !existsSync(target)
  if (digits === undefined && !isAddress) {
    if (access !== 'none' && /^[\w.-]+:\d+$/.test(target) && !existsSync(target))
      throw new RoostError('USAGE', `cannot share ${target}: a name could come to mean any machine`, {
        hint: 'give its IP address, such as 10.0.5.7:443',
      })
    return { type: 'path', path: resolve(target), access }
  }
  if (access === 'write') throw new RoostError('USAGE', '--write applies only to paths')
  if (isAddress) return { type: 'address', address: target, isShared: access === 'read' }
  const port = Number(digits)
  if (port < 1 || port > 65_535) throw new RoostError('USAGE', `${target}: a port is a number from 1 to 65535`)
  return { type: 'port', port, isShared: access === 'read' }
}

/** Sends a change, if there is one, and prints the rules in force. */
async function apply(session: Session, change: IsolationChange | undefined): Promise<void> {
  const { output } = session
  const { route } = await findIsolationRoute(session)
  const report = await (change
    ? send<IsolationReport>(session, 'POST', route, change)
    : get<IsolationReport>(session, route))
  const row = (label: string, text: string, problem?: string): void =>
    output.line(`${label.padEnd(11)}${text}${problem === undefined ? '' : ` (unusable: ${problem})`}`)
  output.document(report)
  row('isolation', `${report.state}: ${report.detail}`)
  for (const { path, isWritable, problem } of report.paths)
    row('shared', `${path}, ${isWritable ? 'writable' : 'read-only'}`, problem)
  for (const port of report.ports) row('shared', `localhost:${port}`)
  const { paths, ports, addresses = [], proxy } = report
  for (const address of addresses) row('shared', address)
  if (paths.length + ports.length + addresses.length === 0 && report.state === 'on') row('shared', 'nothing')
  if (proxy?.problem) row('proxy', 'none', proxy.problem)
  else if (proxy) row('proxy', `${proxy.urls.join(', ')}; jobs can reach whatever it can`)
  for (const { name, account, problem } of report.accounts) row('account', `${name} runs as ${account}`, problem)
  if (report.hint !== undefined) output.progress(report.hint)
  if (change) output.progress('this applies to new jobs; running ones keep the access that they have')
}
