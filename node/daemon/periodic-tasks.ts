import { startTask, type Repeating } from '../../lib/common/index.ts'
import { AVAILABILITY_ATTRIBUTE, type Discovery, type TaskRound } from '../../overlay/index.ts'
import type { Log } from '../../overlay/contract/index.ts'
import type { Network } from '../net/index.ts'
import type { Vo } from '../vo/index.ts'
import type { KnownNodes, OwnAvailability } from './presence/index.ts'
import type { SelfDescription } from './self-description.ts'

/** How often to check whether the certificate needs renewal. Certificates last for weeks. */
const RENEWAL_MS = 3_600_000
/** How often to measure static attributes again. Each measurement starts one process per program to get its version. */
const MEASURE_MS = 900_000
/** The longest delay before the start or end of scheduled maintenance is advertised. */
const MAINTENANCE_MS = 5_000

export interface PeriodicTaskParts {
  readonly discovery: Discovery
  readonly network: Network
  readonly vo: Pick<Vo, 'certificates' | 'expiresAtMs'>
  readonly self: SelfDescription
  readonly availability: OwnAvailability
  readonly remembered: KnownNodes
  readonly log: Log
}

/** Starts certificate renewal and descriptor updates. Returns a function that stops them. */
export function startPeriodicTasks(parts: PeriodicTaskParts): () => void {
  const { discovery, network, vo, self, log } = parts
  const every = (intervalMs: number, name: string, round: TaskRound): Repeating =>
    startTask({ runtime: network.runtime, log }, { name, intervalMs, keepsPace: true }, round)
  let renewedAtMs = Date.now()
  const timers = [
    // Timers stop during a suspend, so the interval is measured on the wall clock.
    every(MAINTENANCE_MS, 'certificate renewal', async () => {
      if (Math.abs(Date.now() - renewedAtMs) < RENEWAL_MS) return 'idle'
      renewedAtMs = Date.now()
      const isRenewed = await vo.certificates.renew()
      if (isRenewed) log.info({ untilMs: vo.expiresAtMs }, 'certificate renewed')
    }),
    every(MEASURE_MS, 'machine measurement', async () => {
      await self.measure()
      discovery.update({ attributes: self.attributes() })
    }),
    every(MAINTENANCE_MS, 'uptime', () => parts.availability.tick()),
    every(MAINTENANCE_MS, 'known nodes', () => parts.remembered.tick()),
    // This is a task of its own, because a pause in sampling the uptime would count as downtime.
    every(MAINTENANCE_MS, 'uptime and node storage', async () => {
      await Promise.all([parts.availability.retrySave(), parts.remembered.retrySave()])
    }),
    every(MAINTENANCE_MS, 'attribute updates', () => {
      self.bandwidth.update(network.links.list(), network.runtime.nowMs)
      const attributes = self.attributes()
      const hasChanged = (name: string): boolean => attributes[name] !== discovery.own().attributes[name]
      if (['Maintenance', 'Bandwidth', AVAILABILITY_ATTRIBUTE].some(hasChanged)) discovery.update({ attributes })
    }),
  ]
  // Advertise address changes immediately, for example when a laptop moves or a relay disappears.
  const stopAddresses = network.onAddresses((addresses) => discovery.update({ addresses }))
  const addresses = network.addresses()
  if (addresses.join() !== discovery.own().addresses.join()) discovery.update({ addresses })
  return () => {
    stopAddresses()
    timers.forEach((timer) => timer.stop())
  }
}
