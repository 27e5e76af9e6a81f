import { readFileSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { timeText } from '../../../lib/terminal/index.ts'
import type { RosterMigration } from '../../../migrations/roster/index.ts'
import { asRoostError, isAway, lastSeenAtMs, type Discovery } from '../../../overlay/index.ts'
import type { DoctorReply } from '../../api/index.ts'
import type { IdentityGuard } from '../../identity/index.ts'
import type { DaemonGroups, RestoredState } from '../../replica/index.ts'
import type { PluginHost } from '../../host/index.ts'
import type { Network } from '../../net/index.ts'
import type { QuotaAdmin } from '../../quota/index.ts'
import type { Vo } from '../../vo/index.ts'
import type { OtherVersions } from '../presence/index.ts'
import { RECONNECT_HINT } from '../reconnect/index.ts'
import type { SelfDescription } from '../self-description.ts'
import { checkCertificate } from './certificate-check.ts'
import { checkClock } from './clock-check.ts'
import { checkLimits } from './limits-check.ts'
import { TURNED_AWAY, checkMembership } from './membership-check.ts'
import type { RosterLink } from '../membership/index.ts'
import { checkReach, type NetCheckDependencies } from './net-check.ts'
import { checkTasks } from './task-check.ts'
import type { Sensors } from '../../sensors/index.ts'

/** The number of most frequent reasons to show. `/metrics` has all of them. */
const REASONS_SHOWN_COUNT_MAX = 4
/** Labels for the counters of rejected or dropped traffic other than messages. */
const COUNTER_LABELS: Readonly<Record<string, string>> = {
  gate_refused_streams: 'streams from non-members',
  gate_excess_streams: 'streams over the limit',
  grid_stalled_streams: 'stalled streams',
  grid_dropped_answers: 'unread replies',
  http_stalled_sockets: 'unread HTTP responses',
  http_late_requests: 'incomplete HTTP requests',
}

type Check = DoctorReply['checks'][number]

/** The daemon components that the health checks inspect. */
export interface HealthDependencies extends NetCheckDependencies {
  readonly discovery: Discovery
  readonly network: Network
  readonly otherVersions: Pick<OtherVersions, 'mismatches'>
  readonly vo: Vo
  readonly identity: Pick<IdentityGuard, 'checks'>
  readonly restored: Pick<RestoredState, 'checks'> | undefined
  readonly link: Pick<RosterLink, 'copies' | 'isTurnedAway'>
  readonly migration: Pick<RosterMigration, 'check'>
  readonly groups: Pick<DaemonGroups, 'list' | 'failures' | 'recovery'>
  readonly plugins: PluginHost
  readonly quotas: Pick<QuotaAdmin, 'checks'>
  readonly recovery: () => Promise<{ checks(): Promise<Check[]> }>
  readonly sensors: Pick<Sensors, 'states'>
  readonly self: Pick<SelfDescription, 'labels' | 'hiddenBy'>
  readonly reloader: { readonly checks: readonly Check[] }
  readonly about: { readonly dataDir: string }
}

const FREE_BYTES_WARN = 1024 ** 3
/** The free space below which the disk check fails, because the database cannot write and jobs cannot store output. */
const FREE_BYTES_FAIL = 16 * 1024 ** 2

const checkInstallation = watchInstallation()

/** Runs the daemon's read-only health checks for `roost doctor`. */
export async function checkHealth(parts: HealthDependencies): Promise<DoctorReply> {
  const tasks = [...(parts.network.runtime.tasks ?? [])].sort((one, other) => one.name.localeCompare(other.name))
  const { isTurnedAway } = parts.link
  const waiting = parts.migration.check()
  const isOutside = isTurnedAway || waiting?.state === 'failed'
  return {
    checks: [
      ...(parts.client ? [] : [checkListening(parts)]),
      ...(isTurnedAway ? [TURNED_AWAY] : []),
      ...(parts.client || isOutside ? [] : [checkPeers(parts)]),
      checkReach(parts),
      ...checkBans(parts),
      checkRefusals(parts),
      ...checkVersions(parts),
      ...(await checkClock(parts)),
      await checkDisk(parts),
      checkCertificate(parts.vo.expiresAtMs, Date.now()),
      ...(waiting ? [waiting] : checkMembership(parts.vo.roster.view, parts.network.self)),
      ...(parts.client || isOutside ? [] : await (await parts.recovery()).checks()),
      ...checkReplicas(parts),
      ...checkLimits(parts.vo, { groupsCount: parts.groups.list().length, wallMs: Date.now() }),
      ...(await parts.quotas.checks()),
      ...(await checkPlugins(parts)),
      ...(await parts.identity.checks(parts.vo)),
      ...(isTurnedAway ? [] : (parts.restored?.checks() ?? [])),
      ...checkTasks(tasks),
      ...checkSensors(parts),
      ...checkLabels(parts),
      ...parts.reloader.checks,
      ...checkInstallation(),
    ],
    tasks,
  }
}

function checkListening({ network }: HealthDependencies): Check {
  const addresses = network.addresses()
  if (addresses.length > 0) return { name: 'listening', state: 'ok', detail: addresses.join(' ') }
  return {
    name: 'listening',
    state: 'failed',
    detail: 'no address that other nodes can dial',
    hint: 'set `listen` to an address of this machine',
  }
}

function checkLabels({ self, discovery, network }: HealthDependencies): Check[] {
  const hidden = self.hiddenBy(self.labels(), discovery.get(network.self)?.attributes)
  const hint = 'unless that is intended, remove the label with `roost node label -NAME`'
  if (hidden.length === 0) return []
  return [{ name: 'labels', state: 'warning', detail: `a label replaces ${hidden.join(', ')}`, hint }]
}

function checkReplicas({ groups }: HealthDependencies): Check[] {
  return groups.failures().map(({ name, error: { message, hint } }) => ({
    name: `replica of ${name}`,
    state: 'failed',
    detail: `stopped: ${message}`,
    ...(hint !== undefined && { hint }),
  }))
}

/** Returns a warning, with the reason, for each temporarily banned peer. */
function checkBans({ discovery, network }: HealthDependencies): Check[] {
  return network.cutOffs().map(({ peer, reason, untilMs }) => {
    const seconds = Math.max(1, Math.ceil((untilMs - network.runtime.nowMs) / 1_000))
    return {
      name: `peer ${discovery.get(peer)?.name ?? peer}`,
      state: 'warning',
      detail: `banned for ${seconds} more seconds: ${reason} (${peer})`,
      hint: "the ban expires automatically; if it recurs, check that machine's roost version, its disk and who has its key",
    }
  })
}

function checkVersions({ otherVersions }: HealthDependencies): Check[] {
  return otherVersions
    .mismatches()
    .map(({ message, hint }) => ({ name: 'versions', state: 'failed', detail: message, hint }))
}

async function checkDisk({ about }: HealthDependencies): Promise<Check> {
  const { bavail, bsize } = await statfs(about.dataDir)
  const detail = `${((bavail * bsize) / 1024 ** 3).toFixed(1)} GiB free in ${about.dataDir}`
  if (bavail * bsize >= FREE_BYTES_WARN) return { name: 'disk', state: 'ok', detail }
  const state = bavail * bsize < FREE_BYTES_FAIL ? 'failed' : 'warning'
  return { name: 'disk', state, detail, hint: 'free some space; the node accepts no new work when its disk is full' }
}

/** Reports each plugin's state and its own health checks. */
async function checkPlugins({ plugins }: HealthDependencies): Promise<Check[]> {
  const states = plugins
    .states()
    .map(({ name, state, error }): Check =>
      error
        ? { name: `plugin ${name}`, state: 'failed', detail: error.message, hint: error.hint }
        : { name: `plugin ${name}`, state: 'ok', detail: state },
    )
  const own = await Promise.all(
    plugins
      .all()
      .flatMap(({ name, running }) => [
        runPluginChecks(name, () => running.checks?.()),
        runPluginChecks(name, () => running.gridChecks?.()),
      ]),
  )
  return [...states, ...own.flat()]
}

/** Returns a plugin's own checks, or a failed one that names the plugin if they throw. */
async function runPluginChecks(
  name: string,
  run: () => readonly Check[] | Promise<readonly Check[]> | undefined,
): Promise<Check[]> {
  try {
    return [...((await run()) ?? [])]
  } catch (thrown) {
    return [{ name: `plugin ${name} checks`, state: 'failed', detail: asRoostError(thrown).message }]
  }
}

function checkSensors({ sensors }: HealthDependencies): Check[] {
  return sensors.states.map(({ name, reading, error }) => ({
    name: `sensor ${name}`,
    state: error === undefined ? 'ok' : 'warning',
    detail:
      error ??
      Object.entries(reading)
        .map(([attribute, value]) => `${attribute}=${String(value)}`)
        .join(' '),
    ...(error !== undefined && { hint: "run the sensor's command manually as the daemon's user" }),
  }))
}

/**
 * Returns a check that warns once roost has been upgraded or removed under the running daemon, which may then fail to
 * load a part on first use. The bundle's entry script identifies a build, because it names chunks by their hashes.
 */
function watchInstallation(entry: string = process.argv[1] ?? ''): () => DoctorReply['checks'] {
  const read = (): string | undefined => {
    try {
      return readFileSync(entry, 'utf8')
    } catch {
      return undefined
    }
  }
  const started = read()
  const detail = 'roost was upgraded or removed after this daemon started'
  const hint = 'run `roost service restart`, or `roost down` and `roost up --detach`'
  return () => (read() === started ? [] : [{ name: 'installation', state: 'warning', detail, hint }])
}

const AWAY_SHOWN_COUNT_MAX = 3

/** Reports whether this node is in touch with any other. After a restart, discovery lists none until it reaches one. */
function checkPeers({ discovery, network, reconnection }: NetCheckDependencies): DoctorReply['checks'][number] {
  const name = 'peers'
  const others = discovery.list().filter(({ id }) => id !== network.self)
  const aliveCount = others.filter(({ state }) => state === 'alive').length
  const away = others.filter(isAway)
  const lastSeen = away
    .slice(0, AWAY_SHOWN_COUNT_MAX)
    .map((node) =>
      node.protocol === undefined
        ? `${node.name} was last seen ${timeText(lastSeenAtMs(node, network.runtime))}`
        : `${node.name} has another version`,
    )
  const awayText = away.length > 0 ? `, ${away.length} away (${lastSeen.join(', ')})` : ''
  const detail = `${aliveCount} of ${others.length} other nodes alive, ${network.connected().length} connected${awayText}`
  if (aliveCount > 0 || (away.length > 0 && reconnection.expected().length === 0)) return { name, state: 'ok', detail }
  const unreached = reconnection.unreached()
  if (unreached.length > 0)
    return {
      name,
      state: others.length > 0 ? 'failed' : 'warning',
      detail: `cannot reach any other node of the grid: ${unreached.join(', ')}`,
      hint: reconnection.shutdownHint() ?? RECONNECT_HINT,
    }
  if (reconnection.others().length > 0)
    return { name, state: 'warning', detail, hint: reconnection.shutdownHint() ?? RECONNECT_HINT }
  return {
    name,
    state: 'ok',
    detail: 'this is the only node in the grid',
    hint: 'run `roost invite` to add another machine',
  }
}

/**
 * Summarises the traffic rejected since start-up, which is rare in a healthy grid. Banned peers have a separate check.
 */
function checkRefusals({ network }: { readonly network: Network }): DoctorReply['checks'][number] {
  const metrics = network.metrics()
  const refused = Object.entries(metrics)
    .flatMap(([name, count]) => {
      const label = /^refused_(.+)_messages$/.exec(name)?.[1] ?? COUNTER_LABELS[name]
      return label === undefined || count === 0 ? [] : [{ label: label.replaceAll('_', ' '), count }]
    })
    .toSorted((one, other) => other.count - one.count)
  const shown = refused.slice(0, REASONS_SHOWN_COUNT_MAX).map(({ label, count }) => `${label} ${count}`)
  const more = refused.length > shown.length ? ` and ${refused.length - shown.length} more` : ''
  const detail = refused.length === 0 ? 'no peer traffic was rejected' : `${shown.join(', ')}${more}`
  return { name: 'refused', state: 'ok', detail }
}
