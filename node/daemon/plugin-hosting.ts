import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Logger } from 'pino'
import type {
  Directory,
  Fetch,
  Host,
  JobCaller,
  ConnectInUnit,
  JobSocket,
  AnswerJob,
  Lending,
  Maintenance,
  Nodes,
  Plugin,
  Policy,
  Trust,
  Gpus,
} from '../../overlay/contract/index.ts'
import type { Audit, Quotas } from '../../overlay/index.ts'
import type { HostLease } from '../host/index.ts'
import type { Network } from '../net/index.ts'
import type { DaemonGroups } from '../replica/index.ts'
import type { MetricsRegistry, Surface } from '../api/index.ts'
import type { DaemonApplications } from './applications/index.ts'
import { siblingsOf } from '../config/index.ts'

export interface PluginHostingDependencies {
  readonly dataDir: string
  readonly restored?: Host['restored']
  readonly isFirstStart?: boolean
  readonly chosenNetwork?: Host['chosenNetwork']
  readonly privateDirs?: readonly string[]
  readonly userDir?: string
  readonly admitsGuests?: Host['admitsGuests']
  readonly network: Network
  readonly secretWith: Host['secretWith']
  readonly nodes: Nodes
  readonly grid: Host['grid']
  /** Set on a client. */
  readonly gateway?: Host['gateway']
  readonly trust: Trust
  readonly audit: Audit
  readonly policy: Policy
  readonly placement: NonNullable<Policy['placement']>
  readonly maintenance: Maintenance
  readonly management?: Host['management']
  readonly lending: Lending
  readonly gpus: Gpus
  readonly withholdSoftware?: Host['withholdSoftware']
  readonly measure: NonNullable<Host['measure']>
  readonly quotas: Quotas
  readonly applications: DaemonApplications
  readonly groups: DaemonGroups
  /** Serves the API to a unit. `close` closes the socket but keeps the unit's publications. */
  readonly serveJob: (
    path: string,
    job: JobCaller,
    connect?: ConnectInUnit,
    answer?: AnswerJob,
  ) => Promise<JobSocket & { close(): Promise<void> }>
  /** Resolves once all plugins have started. */
  readonly surface: Promise<Surface>
  readonly metrics: MetricsRegistry
  readonly log: Logger
}

/** Builds the `Host` for one plugin. Everything that the plugin registers through it is undone on release. */
export async function leaseHost(
  plugin: Plugin,
  {
    service,
    config,
    ...dependencies
  }: PluginHostingDependencies & {
    readonly service: (name: string) => unknown
    readonly config: Readonly<Record<string, unknown>>
  },
): Promise<HostLease> {
  const { network, nodes, applications, groups, policy, userDir } = dependencies
  const dataDir = join(dependencies.dataDir, 'plugins', plugin.name)
  await mkdir(dataDir, { recursive: true, mode: 0o700 })
  const log = dependencies.log.child({ plugin: plugin.name })
  const section = dependencies.metrics.section(plugin.name, log)
  const undo = new Set<() => void>([section.remove])
  /** Registers a cleanup for release. Returns a function that runs it early, at most once. */
  const track = (end: () => void): (() => void) => {
    const once = (): void => {
      if (undo.delete(once)) end()
    }
    undo.add(once)
    return once
  }
  const direct = network.directOf(plugin.name)
  const host: Host = {
    self: network.self,
    dataDir,
    restored: dependencies.restored,
    isFirstStart: dependencies.isFirstStart,
    chosenNetwork: dependencies.chosenNetwork,
    privateDirs: dependencies.privateDirs ?? [dependencies.dataDir],
    siblings: () => siblingsOf(dependencies.dataDir, process.env),
    config,
    log,
    runtime: network.runtime,
    isBlocked: (peer) => network.isBlocked(peer),
    ...(dependencies.gateway && { isClient: true, gateway: dependencies.gateway }),
    nodes: {
      list: () => nodes.list(),
      hasSeveralCells: () => nodes.hasSeveralCells?.() ?? false,
      get: (id) => nodes.get(id),
      isNetworkBooted: (id) => nodes.isNetworkBooted?.(id) ?? false,
      find: (query, options) => nodes.find(query, options),
      watch: (listener) => track(nodes.watch(listener)),
      offer: (source, read) => track(nodes.offer(source, read)),
    },
    grid: dependencies.grid,
    links: network.links,
    directory: {
      ...directoryOf(network, plugin.name, applications.of({ type: 'plugin', plugin: plugin.name })),
      verifyCopiesWith(verify) {
        applications.copies.verify = verify
        track(() => (applications.copies.verify = undefined))
      },
    },
    groups: groups.for(track),
    events: {
      publish: (key, event) => network.events.publish(key, event),
      subscribe: (key, options, listener) => track(network.events.subscribe(key, options, listener)),
    },
    trust: dependencies.trust,
    user: userDir === undefined ? undefined : () => openUser(userDir, dependencies.surface),
    admitsGuests: dependencies.admitsGuests,
    audit: dependencies.audit,
    policy: {
      placement: dependencies.placement,
      declare: (schema) => policy.declare(schema),
      authorize: (request) => policy.authorize(request),
    },
    maintenance: dependencies.maintenance,
    management: dependencies.management,
    lending: dependencies.lending,
    gpus: dependencies.gpus,
    withholdSoftware: dependencies.withholdSoftware,
    measure: dependencies.measure,
    quotas: dependencies.quotas,
    mount(wire, protocol, onEvent) {
      track(() => network.unmount(wire.id))
      return network.mount(wire, protocol, onEvent)
    },
    serve(wire, answering) {
      track(() => network.unmount(wire.id))
      return network.serve(wire, answering)
    },
    async serveJob(...given) {
      const socket = await dependencies.serveJob(...given)
      const close = track(() => void socket.close())
      return {
        call: socket.call,
        async end() {
          close()
          await socket.end()
        },
      }
    },
    direct: { ...direct, serve: (accept) => track(direct.serve(accept)) },
    peerPort: {
      endpoints: () => network.peerPort.endpoints(),
      serveTls: (accept) => track(network.peerPort.serveTls(accept)),
    },
    peerFetch: (peer) =>
      peer === network.self
        ? async (input, init) => (await dependencies.surface)(new Request(input, init), { via: 'peer', peer })
        : network.peerFetch(peer),
    secretWith: dependencies.secretWith,
    service: <T>(name: string) => service(name) as T,
    metrics: section.metrics,
  }
  return {
    host,
    async release() {
      for (const end of undo) end()
      await applications.end({ type: 'plugin', plugin: plugin.name })
    },
  }
}

async function openUser(userDir: string, surface: Promise<Surface>): ReturnType<NonNullable<Host['user']>> {
  const { keyringOf, signAsUser } = await import('../client/index.ts')
  const fetch: Fetch = async (path) => (await surface)(new Request(`http://roost${String(path)}`), { via: 'process' })
  return { sign: (action, body) => signAsUser(userDir, fetch, { action, body }), keys: keyringOf(userDir, fetch) }
}

function directoryOf(network: Network, plugin: string, applications: Directory['applications']): Directory {
  const { directory, providers } = network
  const scoped = (key: string): string => `plugin ${plugin} ${key}`
  return {
    publishJob: (record) => directory.publishJob(record),
    findJob: (jobId) => directory.findJob(jobId),
    announceUser: (user) => directory.announceUser(user),
    findControllers: (user, options) => directory.findControllers(user, options),
    applications,
    providers: {
      hasFallback: providers.hasFallback,
      provide: (key) => providers.provide(scoped(key)),
      withdraw: (key) => providers.withdraw(scoped(key)),
      find: (key) => providers.find(scoped(key)),
    },
  }
}
