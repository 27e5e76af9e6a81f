import { ApiTokens, audited, createSurface, type Surface } from '../../api/index.ts'
import { SCOPED_TOKENS_NAME } from '../../data/index.ts'
import { clientSurface } from '../../gateway/index.ts'
import { QueueAdmin } from '../../quota/index.ts'
import { requireRole } from '../../vo/index.ts'
import { openApiListeners } from '../api-listeners.ts'
import { DaemonCore } from '../core.ts'
import { lazyMachines } from '../machines.ts'
import { plainSurface } from '../plain-surface.ts'
import { DaemonConsole } from '../web-console.ts'
import type { Administered } from './administration.ts'

/** Builds the API and opens its listeners. Returns its address. */
export async function openApi(parts: Administered, cleanups: AsyncDisposableStack): Promise<string> {
  const { options, dependencies, log, startedAtMs, data, identity, vo, network } = parts
  const { client, audit, quota, plugins, intake, guests } = parts
  let address = ''
  const core = new DaemonCore({
    ...parts,
    quotas: quota.admin,
    stop: dependencies.onStop,
    about: {
      version: dependencies.version,
      commit: dependencies.commit,
      dataDir: data.path,
      startedAtMs,
      api: () => address,
    },
  })
  identity.requireOriginal()
  void identity.evicted.then(() => dependencies.onStop('shutdown'))
  const webConsole = new DaemonConsole({ ...dependencies, options, self: network.self, vo })
  const tokens = new ApiTokens(data.file(SCOPED_TOKENS_NAME))
  const routes = audited(routesOf(parts, { core, tokens, webConsole }), audit)
  const { trial } = parts
  const surface: Surface = (...given) => (trial.isOn ? trial.passed.then(() => routes(...given)) : routes(...given))
  parts.provideSurface(surface)
  const exposed = client
    ? clientSurface(surface, { discovery: client, plugins, builtInPlugins: dependencies.builtInPlugins, log })
    : surface
  const plain = plainSurface(exposed, {
    ...dependencies,
    options,
    node: network.self,
    isClient: client !== undefined,
    fingerprint: vo.fingerprint,
  })
  const listeners = await openApiListeners(exposed, {
    plain,
    data,
    network,
    intake,
    guests,
    tokens,
    apiPort: options.apiPort,
    version: dependencies.version,
    log,
    vo,
  })
  cleanups.defer(() => listeners.close())
  cleanups.defer(async () => void (await webConsole.stop()))
  address = listeners.api
  return address
}

function routesOf(
  parts: Administered,
  { core, tokens, webConsole }: { core: DaemonCore; tokens: ApiTokens; webConsole: DaemonConsole },
): Surface {
  const { dependencies, log, isClient, vo, network, maintenance, lending, self, discovery, grid, audit } = parts
  const { policies, applications, quota, tunnels, plugins, metrics, membership, recovery } = parts
  return createSurface({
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
    upgrades: parts.upgrades,
    plugins,
    metrics,
    version: dependencies.version,
    log,
    requireRole: (caller, role) => requireRole(vo.roster.view, caller.member ?? vo.member, role),
  })
}
