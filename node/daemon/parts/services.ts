import { LOG_RESERVE, reserveLogSpace } from '../../../lib/common/disk/index.ts'
import { startTask } from '../../../lib/common/index.ts'
import { currentRequest } from '../../api/index.ts'
import { startPolicies, type Policies } from '../../policy/index.ts'
import { startQuotas } from '../../quota/index.ts'
import { DaemonGroups, GroupDatabase, openTombstones, type RestoredState } from '../../replica/index.ts'
import { DaemonApplications, requireAllowed, Tunnels } from '../applications/index.ts'
import { followRecoveryOrders } from '../recovery.ts'
import type { Discovering } from './neighbours.ts'

/** The owner of replica groups' publications. It is not a valid plugin name, so it cannot collide with one. */
const GROUPS_OWNER = 'roost:groups'
/** Deletes the quarantined data of replica groups once it has expired. */
const PURGE = { name: 'quarantine purge', intervalMs: 86_400_000 }
const RESERVE = { name: 'replica database reserve', ...LOG_RESERVE }

export interface Serving extends Discovering {
  readonly policies: Policies
  readonly applications: DaemonApplications
  readonly groups: DaemonGroups
  readonly restored: RestoredState | undefined
  readonly quota: Awaited<ReturnType<typeof startQuotas>>
  readonly tunnels: Tunnels
}

/** Starts what plugins build on: policies, the application directory, replica groups, quotas and tunnels. */
export async function startServices(earlier: Discovering, cleanups: AsyncDisposableStack): Promise<Serving> {
  const { options, log, data, restoredMarker, isClient, vo, network } = earlier
  const { policy, maintenance, lending, discovery, client, grid, announce } = earlier
  const policies = await startPolicies(policy, { wholeGrid: grid, vo, network, nodes: discovery, data, log })
  network.providers.configure({
    nodes: client ? { list: () => client.list(), hasSeveralCells: () => client.isListPartial } : discovery,
    hasFallback: options.discovery?.hasFallbacks ?? true,
  })
  const applications = await DaemonApplications.start({
    isClient,
    data,
    network,
    discovery,
    trust: vo.trust,
    members: vo.members,
    log,
  })
  cleanups.defer(() => applications.stop())
  const database = await GroupDatabase.open(data.file('groups'), log)
  const groups = new DaemonGroups({
    onSingleCopy: () => currentRequest()?.noteSingleCopy(),
    nodes: discovery,
    connected: () => network.connected(),
    isClient,
    isEphemeral: options.ephemeral,
    network,
    applications: applications.of({ type: 'plugin', plugin: GROUPS_OWNER }),
    database,
    tombstones: openTombstones(data.file('dissolved'), log),
    log,
  })
  cleanups.defer(() => groups.stop())
  cleanups.defer(startTask(earlier, PURGE, () => database.purge()).stop)
  cleanups.defer(startTask(earlier, RESERVE, () => reserveLogSpace(data.file('groups'))).stop)
  cleanups.defer(followRecoveryOrders({ vo, groups, network }, { maintenance, lending }, announce))
  const restored =
    restoredMarker &&
    (await (
      await import('../restored.ts')
    ).startRestored(restoredMarker, { dataDir: data.path, vo, network, groups, database, log }))
  cleanups.defer(() => restored?.stop())
  const quota = await startQuotas({ vo, groups, nodes: discovery, runtime: network.runtime, log, isClient })
  cleanups.defer(quota.stop)
  const tunnels = new Tunnels({
    network,
    log,
    policy: policies.applications,
    published: () => applications.published(),
    requireAllowed: (visitor, record) =>
      requireAllowed(
        { self: network.self, roster: vo.roster, trust: vo.trust },
        visitor,
        applications.audienceOf(record),
      ),
    connectorOf: (record) => applications.connectorOf(record),
    resolve: (name, options) => applications.resolveWithCopies(name, { ...options, mustAnswer: true }),
  })
  cleanups.defer(() => tunnels.stop())
  return { ...earlier, policies, applications, groups, restored, quota, tunnels }
}
