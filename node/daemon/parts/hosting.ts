import { pairSecretsOf } from '../../keys/index.ts'
import { MetricsRegistry, type Surface } from '../../api/index.ts'
import { requireValidPlugins } from '../../config/index.ts'
import { standardDirectories } from '../../data/index.ts'
import type { PluginHost } from '../../host/index.ts'
import { machineMeter } from '../../measure/index.ts'
import { admitsGuests } from '../accounts/index.ts'
import { JobSockets } from '../applications/index.ts'
import { daemonManagement } from '../management.ts'
import { observe } from '../observe.ts'
import { startPlugins } from '../plugins.ts'
import type { Serving } from './services.ts'

export interface Hosting extends Serving {
  readonly plugins: PluginHost
  readonly metrics: MetricsRegistry
  /** Hands the API to the plugins. It includes their routes, so their calls to it wait until then. */
  readonly provideSurface: (surface: Surface) => void
}

/** Starts the plugins, and then makes the node known to the grid. */
export async function hostPlugins(earlier: Serving, cleanups: AsyncDisposableStack): Promise<Hosting> {
  const { options, dependencies, log, data, managed, isClient, isFirstStart, vo, network } = earlier
  const { policy, maintenance, lending, self, discovery, client, enter, grid, audit, sensors, reloader } = earlier
  const { announce, policies, applications, groups, restored, quota } = earlier
  const served = Promise.withResolvers<{ surface: Surface; plugins: PluginHost }>()
  const surface = served.promise.then((all) => all.surface)
  const jobSockets = new JobSockets(applications, surface, log)

  const metrics = new MetricsRegistry()
  const management =
    managed &&
    daemonManagement({
      file: managed.path,
      dataDir: data.path,
      reloader,
      self,
      plugins: () => served.promise.then((all) => all.plugins),
      restart: () => dependencies.onStop('restart'),
    })
  const plugins = await startPlugins(options.plugins, {
    builtInPlugins: dependencies.builtInPlugins,
    hosting: {
      grid,
      dataDir: data.path,
      restored,
      isFirstStart,
      chosenNetwork: options.chosenNetwork,
      userDir: options.userDir,
      admitsGuests: () => admitsGuests(data),
      privateDirs: [data.path, options.userDir, ...standardDirectories()],
      network,
      secretWith: pairSecretsOf(earlier.nodeKey),
      nodes: discovery,
      gateway: client && (() => client.gateway()),
      trust: vo.trust,
      audit,
      policy,
      placement: policies.placement,
      maintenance: maintenance.forPlugins(announce),
      lending,
      management: isClient ? undefined : management,
      gpus: self.gpus,
      withholdSoftware: (name) => self.withholdSoftware(name),
      measure: machineMeter(data.path, () => Object.assign({}, ...sensors.states.map(({ reading }) => reading))),
      quotas: quota.quotas,
      applications,
      groups,
      serveJob: (...given) => jobSockets.serve(...given),
      surface,
      metrics,
      log,
    },
  })
  cleanups.defer(() => plugins.stop())
  cleanups.defer(() => lending.stop())
  const failures = plugins.states().flatMap(({ error }) => error ?? [])
  await requireValidPlugins(options.configuration.initial, failures)
  if (!isClient) await lending.start(announce)
  await enter?.()
  void applications.withdrawOrphans()
  observe(metrics, { network, discovery, applications, groups })

  return { ...earlier, plugins, metrics, provideSurface: (whole) => served.resolve({ surface: whole, plugins }) }
}
