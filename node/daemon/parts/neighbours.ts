import type { WholeGrid } from '../../../overlay/contract/index.ts'
import { DaemonAudit } from '../../audit/index.ts'
import { measureDynamic } from '../../measure/index.ts'
import { Sensors } from '../../sensors/index.ts'
import { startDiscovery, type StartedDiscovery } from '../discovery.ts'
import { startPeriodicTasks } from '../periodic-tasks.ts'
import { AbsentNodes, OtherVersions } from '../presence/index.ts'
import { Reloader } from '../reload.ts'
import { connectWholeGrid } from '../whole-grid.ts'
import type { Described } from './description.ts'

export interface Discovering extends Described, Omit<StartedDiscovery, 'stop'> {
  readonly grid: WholeGrid
  readonly absent: AbsentNodes
  readonly otherVersions: OtherVersions
  readonly audit: DaemonAudit
  readonly sensors: Sensors
  readonly reloader: Reloader
  /** Advertises the node's current attributes. */
  readonly announce: () => void
}

/** Starts discovery and the audit log, and keeps the node's descriptor current. */
export async function findNeighbours(earlier: Described, cleanups: AsyncDisposableStack): Promise<Discovering> {
  const { options, dependencies, log, data, restoredMarker, isClient, identity, observers } = earlier
  const { vo, network, link, addressBook, stateStore, maintenance, lending, availability, remembered, self } = earlier
  const otherVersions = new OtherVersions({ network, remembered, roster: vo.roster, addressBook, log })
  const { stop, ...started } = await startDiscovery({ ...earlier, otherVersions })
  const { discovery, client } = started
  cleanups.defer(stop)
  cleanups.defer(otherVersions.start(dependencies.version))
  observers.discovery = discovery
  const grid = connectWholeGrid({ discovery, client, network, vo, fanOut: options.discovery?.fanOut })
  identity.onClone = () => discovery.update({ sequenceAbove: Date.now() })
  link.useDiscovery(discovery)
  cleanups.defer(addressBook.follow(network.self, discovery))
  const absent = new AbsentNodes({ network, discovery, remembered, enrolled: () => vo.members.nodes(), log })
  if (!isClient) cleanups.defer(absent.start())
  const audit = new DaemonAudit({
    grid,
    restoredAtMs: restoredMarker?.atMs,
    dataDir: data.path,
    isClient,
    network,
    nodes: discovery,
    vo,
    log,
  })
  cleanups.defer(() => audit.stop())
  observers.audit = audit
  const announce = (): void => discovery.update({ attributes: self.attributes() })
  self.watch(announce)
  cleanups.defer(() => stateStore.saveDiscovery(discovery.kept()))
  discovery.offer('node', () =>
    measureDynamic({ dataDir: data.path, production: !maintenance.isOn && !lending.refusal }),
  )
  const sensors = new Sensors(options.sensors, { discovery, log })
  cleanups.defer(() => sensors.stop())
  const reloader = new Reloader(options.configuration, {
    ...dependencies,
    isClient,
    self,
    availability,
    sensors,
    discovery,
  })
  cleanups.defer(startPeriodicTasks({ discovery, network, vo, self, availability, remembered, log }))

  return { ...earlier, ...started, grid, absent, otherVersions, audit, sensors, reloader, announce }
}
