import { existsSync } from 'node:fs'
import type { Logger } from 'pino'
import type { Workload } from '../../overlay/contract/index.ts'
import type { Discovery } from '../../overlay/index.ts'
import { DaemonAudit } from '../audit/index.ts'
import {
  markGridState,
  openDataDirectory,
  readMarker,
  requireStartable,
  SCOPED_TOKENS_NAME,
  standardDirectories,
  switchGridState,
} from '../data/index.ts'
import type { BuiltInPlugins, PluginHost } from '../host/index.ts'
import { IdentityGuard } from '../identity/index.ts'
import { createRuntime, loadOrCreateKey } from '../keys/index.ts'
import { MachineLending } from '../lending/index.ts'
import { machineMeter, measureDynamic } from '../measure/index.ts'
import { Sensors } from '../sensors/index.ts'
import { GridPolicy, startPolicies } from '../policy/index.ts'
import { startQuotas, QueueAdmin } from '../quota/index.ts'
import { DaemonGroups, GroupDatabase, openTombstones } from '../replica/index.ts'
import { ApiTokens, audited, createSurface, currentRequest, MetricsRegistry, type Surface } from '../api/index.ts'
import { requireRole, type Vo } from '../vo/index.ts'
import { admitsGuests, DaemonSessions, Enrolment, SharedListener } from './accounts/index.ts'
import { DaemonApplications, JobSockets, Tunnels } from './applications/index.ts'
import { DaemonCore } from './core.ts'
import { startDiscovery } from './discovery.ts'
import { connectWholeGrid } from './whole-grid.ts'
import { enterGrid } from './grid.ts'
import { Intake } from './intake.ts'
import { NodeStateStore } from './state-store.ts'
import { lazyMachines } from './machines.ts'
import { daemonManagement, findManagedFile, withManaged } from './management.ts'
import { MaintenancePlan } from './maintenance.ts'
import { DaemonMembership, declareDeparture, declareMode } from './membership/index.ts'
import { observe } from './observe.ts'
import type { DaemonOptions } from './options.ts'
import { plainSurface } from './plain-surface.ts'
import { startPlugins } from './plugins.ts'
import type { LogFile } from './log-file.ts'
import { configureLog, Reloader } from './reload.ts'
import { followRecoveryOrders, lazyRecovery, listOutdated } from './recovery.ts'
import { SelfDescription } from './self-description.ts'
import { DaemonConsole } from './web-console.ts'
import { startIdleGc } from './idle-gc.ts'
import { startPeriodicTasks } from './periodic-tasks.ts'
import { openApiListeners, type ApiListeners } from './api-listeners.ts'
import { clientSurface, readClientMode, saveClientMode } from '../gateway/index.ts'
import { drain, runCleanups, type DrainedParts } from './shutdown.ts'
import { Departure, KnownNodes, OwnAvailability } from './presence/index.ts'
import { Reconnection } from './reconnect/index.ts'

/** The owner of replica groups' publications. It is not a valid plugin name, so it cannot collide with one. */
const GROUPS_OWNER = 'roost:groups'

/** A client opens no port for peers, and has nothing to advertise. */
const CLIENT_OPTIONS = { listen: [], announce: [], sensors: {}, software: [] } as const

export type StopReason = 'shutdown' | 'leave' | 'restart'

export interface DaemonDependencies {
  readonly log: Logger
  readonly logFile?: LogFile | undefined
  readonly builtInPlugins: BuiltInPlugins
  readonly version: string
  /** Called when an API client or a plugin asks the daemon to stop. */
  readonly onStop: (how: StopReason) => void
}

export interface Daemon {
  readonly id: string
  readonly name: string
  readonly grid: string
  readonly addresses: readonly string[]
  readonly api: string
  /** Applies the current configuration files, as far as that is possible without a restart. */
  reload(): Promise<void>
  /** Stops all components in reverse start order, and leaves the grid if requested. Idempotent. */
  stop(how: StopReason): Promise<void>
}

/**
 * Starts a node: data directory, keys, credentials, network, discovery, plugins and API listeners. If a step fails, the
 * earlier steps are undone and its error is rethrown.
 */
export async function startDaemon(options: DaemonOptions, dependencies: DaemonDependencies): Promise<Daemon> {
  const cleanups: (() => void | Promise<void>)[] = []
  try {
    return await start(options, dependencies, cleanups)
  } catch (error) {
    await runCleanups(cleanups, dependencies.log)
    throw error
  }
}

async function start(
  given: DaemonOptions,
  dependencies: DaemonDependencies,
  cleanups: (() => void | Promise<void>)[],
): Promise<Daemon> {
  const { log } = dependencies
  const startedAtMs = Date.now()
  requireStartable(given.dataDir)
  const data = await openDataDirectory(given.dataDir)
  cleanups.push(() => data.close())
  const restoredMarker = readMarker(data.path, 'restored.json')
  const isClient = await readClientMode(given)
  const own: DaemonOptions = { ...given, isClient, ...(isClient && CLIENT_OPTIONS) }
  const isFirstStart = !existsSync(data.file('node.key'))
  const nodeKey = await loadOrCreateKey(data.file('node.key'))
  const runtime = createRuntime(nodeKey)
  const identity = new IdentityGuard({ ...own, nodeKey, runtime, log })
  // Names come from discovery, which starts after the network.
  let knownNodes: Discovery | undefined
  let audit: DaemonAudit | undefined
  const onRefused: DaemonAudit['refused'] = (action, peer, error) => audit?.refused(action, peer, error)
  const peerName = (peer: string): string => knownNodes?.get(peer)?.name ?? peer
  const { vo, network, link, addressBook, labels, contacts } = await enterGrid(own, {
    data,
    nodeKey,
    identity,
    runtime,
    log,
    peerName,
    onRefused,
  })
  cleanups.push(() => link.stop())
  cleanups.push(() => network.stop())
  await switchGridState(data, vo.fingerprint)
  const managed = await findManagedFile(own.dataDir, dependencies.builtInPlugins)
  const options = await withManaged(own, managed, log)
  if (options.managed) configureLog(dependencies, options)
  await saveClientMode(data.path, isClient)
  await options
    .onJoined?.()
    .catch((error: unknown) => log.warn({ error }, 'failed to record the flags for the next start'))
  declareMode({ vo, network, log }, isClient)

  const stateStore = new NodeStateStore(data, log)
  const policy = new GridPolicy(
    { vo, network, keep: (signedPolicy) => stateStore.savePolicy(signedPolicy), log },
    await stateStore.charter(),
  )
  const maintenance = new MaintenancePlan(stateStore, runtime)
  await maintenance.load()
  const lending = await MachineLending.open(
    { path: data.file('offer.json'), runtime, log, owner: () => vo.trust.user },
    options.offer,
  )
  const availability = new OwnAvailability({ path: data.file('availability.json'), runtime, log }, options.availability)
  if (options.chosenAvailability) await availability.choose(options.chosenAvailability)
  cleanups.push(() => availability.save())
  const isInGrid = (id: string): boolean =>
    vo.roster.view.standingOf('node', id) === 'active' && !vo.roster.view.nodes.get(id)?.isClient
  const remembered = new KnownNodes({ path: data.file('known-nodes.json'), runtime, log, isInGrid })
  cleanups.push(() => remembered.save())
  const described = { ...options, version: dependencies.version }
  const self = new SelfDescription(stateStore, described, {
    attributes: () => ({
      ...maintenance.attributes(),
      ...lending.attributes(),
      ...availability.attributes(),
    }),
  })
  cleanups.push(() => self.stop())
  await self.load()
  if (Object.keys(labels).length > 0) await self.change({ set: labels, removed: [] })
  const { discovery, client, enter, stop } = await startDiscovery({
    options,
    contacts,
    self,
    stateStore,
    remembered,
    network,
    vo,
    log,
  })
  cleanups.push(stop)
  knownNodes = discovery
  const grid = connectWholeGrid({ discovery, client, network, vo, fanOut: options.discovery?.fanOut })
  identity.onClone = () => discovery.update({ sequenceAbove: Date.now() })
  link.useDiscovery(discovery)
  cleanups.push(addressBook.follow(network.self, discovery))
  audit = new DaemonAudit({
    grid,
    restoredAtMs: restoredMarker?.atMs,
    dataDir: data.path,
    isClient,
    network,
    nodes: discovery,
    vo,
    log,
  })
  cleanups.push(() => audit.stop())
  self.watch(() => discovery.update({ attributes: self.attributes() }))
  cleanups.push(() => stateStore.saveDiscovery(discovery.kept()))
  discovery.offer('node', () =>
    measureDynamic({ dataDir: data.path, production: !maintenance.isOn && !lending.refusal }),
  )
  const sensors = new Sensors(options.sensors, { discovery, log })
  cleanups.push(() => sensors.stop())
  const reloader = new Reloader(options.configuration, {
    ...dependencies,
    isClient,
    self,
    availability,
    sensors,
    discovery,
  })
  cleanups.push(startPeriodicTasks({ discovery, network, link, self, availability, remembered, log }))

  const policies = await startPolicies(policy, { wholeGrid: grid, vo, network, nodes: discovery, data, log })
  network.providers.configure({
    nodes: client ? { list: () => client.list(), hasSeveralCells: () => client.isListPartial } : discovery,
    hasFallback: options.discovery?.hasFallbacks ?? true,
  })
  const applications = await DaemonApplications.start({ isClient, data, network, discovery, trust: vo.trust, log })
  cleanups.push(() => applications.stop())
  const outdated = (): string[] => listOutdated(link, discovery)
  const database = await GroupDatabase.open(data.file('groups'), log)
  const groups = new DaemonGroups({
    onSingleCopy: () => currentRequest()?.noteSingleCopy(),
    nodes: discovery,
    connected: () => network.connected(),
    outdated,
    isClient,
    network,
    applications: applications.of({ type: 'plugin', plugin: GROUPS_OWNER }),
    database,
    tombstones: openTombstones(data.file('dissolved'), log),
    log,
  })
  cleanups.push(() => groups.stop())
  cleanups.push(
    followRecoveryOrders({ vo, groups, network }, { maintenance, lending }, () =>
      discovery.update({ attributes: self.attributes() }),
    ),
  )
  const restored =
    restoredMarker &&
    (await (
      await import('./restored.ts')
    ).startRestored(restoredMarker, { dataDir: data.path, vo, network, groups, database, log }))
  cleanups.push(() => restored?.stop())
  const quota = await startQuotas({ vo, groups, nodes: discovery, runtime: network.runtime, log, isClient })
  cleanups.push(quota.stop)
  const tunnels = new Tunnels({
    network,
    vo: vo.fingerprint,
    log,
    policy: policies.applications,
    published: () => applications.published(),
    connectorOf: (record) => applications.connectorOf(record),
    resolve: (name, options) => applications.resolveWithCopies(name, { ...options, mustAnswer: true }),
  })
  cleanups.push(() => tunnels.stop())
  const served = Promise.withResolvers<Surface>()
  const jobSockets = new JobSockets(applications, served.promise, log)

  const metrics = new MetricsRegistry()
  const management =
    managed &&
    daemonManagement({
      file: managed.path,
      dataDir: data.path,
      reloader,
      self,
      plugins: () => served.promise.then(() => plugins),
      restart: () => dependencies.onStop('restart'),
    })
  const plugins: PluginHost = await startPlugins(options.plugins, {
    builtInPlugins: dependencies.builtInPlugins,
    hosting: {
      grid,
      dataDir: data.path,
      restored,
      isFirstStart,
      userDir: options.userDir,
      admitsGuests: () => admitsGuests(data),
      privateDirs: [data.path, options.userDir, ...standardDirectories()],
      network,
      nodes: discovery,
      gateway: client && (() => client.gateway()),
      trust: vo.trust,
      audit,
      policy,
      placement: policies.placement,
      maintenance: maintenance.forPlugins(() => discovery.update({ attributes: self.attributes() })),
      lending,
      management: isClient ? undefined : management,
      gpus: self.gpus,
      measure: machineMeter(data.path, () => Object.assign({}, ...sensors.states.map(({ reading }) => reading))),
      quotas: quota.quotas,
      applications,
      groups,
      serveJob: (...given) => jobSockets.serve(...given),
      surface: served.promise,
      metrics,
      log,
    },
  })
  cleanups.push(() => plugins.stop())
  cleanups.push(() => lending.stop())
  if (!isClient) await lending.start(() => discovery.update({ attributes: self.attributes() }))
  await enter?.()
  void applications.withdrawOrphans()
  observe(metrics, { network, discovery, applications, groups })

  const workload = (): Workload | undefined => plugins.service('roost.workload')
  const announce = (): void => discovery.update({ attributes: self.attributes() })
  const departure = new Departure({ groups, availability, maintenance, lending, workload, announce, log })
  if (!isClient) cleanups.push(await departure.followLogind())

  const intake = new Intake()
  let listeners: ApiListeners | undefined
  const enrolment = new Enrolment({ vo, nodeKey, network, discovery })
  const guests = new SharedListener({ audit, data, vo, runtime, nodeName: options.name, enrolment, intake, log })
  const sessions = new DaemonSessions({ vo, link, network, discovery, enrolment, guests })
  const reconnection = new Reconnection({ options, network, discovery, vo, addressBook, log })
  cleanups.push(await reconnection.start())
  const membership = new DaemonMembership({
    sessions,
    plugins,
    vo,
    link,
    discovery,
    userName: options.userName,
  })
  const recovery = lazyRecovery({
    fanOut: grid.fanOut,
    vo,
    network,
    nodes: discovery,
    groups,
    quotas: quota.admin,
    membership,
    outdated,
    workload,
  })
  const core = new DaemonCore({
    grid,
    groups,
    departure,
    availability,
    recovery,
    reconnection,
    quotas: quota.admin,
    client,
    identity,
    restored,
    link,
    discovery,
    network,
    vo,
    plugins,
    self,
    maintenance,
    lending,
    policy,
    sensors,
    reloader,
    stop: dependencies.onStop,
    about: { version: dependencies.version, dataDir: data.path, startedAtMs, api: () => listeners?.api ?? '' },
  })
  identity.requireOriginal()
  void identity.evicted.then(() => dependencies.onStop('shutdown'))
  const webConsole = new DaemonConsole({ ...dependencies, options, self: network.self, vo })
  const tokens = new ApiTokens(data.file(SCOPED_TOKENS_NAME))
  const routes = createSurface({
    tokens,
    audit,
    core,
    machines: lazyMachines({ grid, vo, network, nodes: discovery, audit, core, lending, maintenance, self, isClient }),
    lending: isClient ? undefined : lending,
    vo: membership,
    recovery,
    policies: policies.surface,
    quotas: quota.admin,
    queues: new QueueAdmin(vo),
    applications: {
      directoryFor: (caller) => policies.applications.guard(applications.for(caller), caller),
      removeSigned: (signed, caller) => applications.removeSigned(signed, caller),
      openTunnel: (name, tunnelOptions) => tunnels.open(name, tunnelOptions),
    },
    webConsole,
    plugins,
    metrics,
    version: dependencies.version,
    log,
    requireRole: (caller, role) => requireRole(vo.roster.view, caller.member ?? vo.member, role),
  })
  const surface = audited(routes, audit)
  served.resolve(surface)
  const exposed = client
    ? clientSurface(surface, { discovery: client, plugins, builtInPlugins: dependencies.builtInPlugins, log })
    : surface
  const plain = plainSurface(exposed, { ...dependencies, options, node: network.self, fingerprint: vo.fingerprint })
  listeners = await openApiListeners(exposed, {
    plain: plugins.running('v1') ? undefined : plain,
    data,
    network,
    intake,
    guests,
    tokens,
    apiPort: options.apiPort,
    log,
    vo,
  })
  cleanups.push(() => listeners.close())
  cleanups.push(async () => void (await webConsole.stop()))
  cleanups.push(startIdleGc(log))
  return runningDaemon({
    departure,
    options,
    discovery,
    network,
    vo,
    plugins,
    groups,
    intake,
    log,
    reloader,
    ends: cleanups,
    identity,
    api: listeners.api,
  })
}

interface RunningParts extends DrainedParts {
  options: DaemonOptions
  vo: Vo
  departure: Departure
  reloader: Reloader
  ends: (() => void | Promise<void>)[]
  api: string
  identity: IdentityGuard
}

function runningDaemon(parts: RunningParts): Daemon {
  const { options, network, vo, log, ends: cleanups, api } = parts
  let stopping: Promise<void> | undefined
  return {
    id: network.self,
    name: options.name,
    grid: vo.name,
    addresses: network.addresses(),
    api,
    reload: () => stopping ?? parts.reloader.reload(),
    stop(how) {
      stopping ??= (async () => {
        await parts.departure
          .beforeStop({ isLeaving: how === 'leave' })
          .catch((error: unknown) => log.error({ error }, 'failed to prepare for the stop'))
        await drain(parts)
        if (how === 'leave') {
          await declareDeparture(parts)
          // A full disk must not keep a machine in the grid.
          await markGridState(options.dataDir, vo.fingerprint).catch((error: unknown) =>
            log.error({ error }, 'failed to record the departure; use a new data directory for another grid'),
          )
          await vo.leave()
        }
        await runCleanups(cleanups, log)
        parts.identity.requireOriginal()
      })()
      return stopping
    },
  }
}
