import type { Discovery } from '../../overlay/index.ts'
import type { Log } from '../../overlay/contract/index.ts'
import type { Network } from '../net/index.ts'
import type { Vo } from '../vo/index.ts'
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
  readonly vo: Vo
  readonly self: SelfDescription
  readonly log: Log
}

/** Starts certificate renewal and descriptor updates. Returns a function that stops them. */
export function startPeriodicTasks(parts: PeriodicTaskParts): () => void {
  const { discovery, network, self, log } = parts
  const every = (delayMs: number, what: string, action: () => void | Promise<void>): NodeJS.Timeout =>
    setInterval(() => {
      Promise.resolve()
        .then(action)
        .catch((error: unknown) => log.warn({ error, what }, 'periodic task failed; will retry'))
    }, delayMs).unref()
  const timers = [
    every(RENEWAL_MS, 'renewal', () => renew(parts)),
    every(MEASURE_MS, 'measuring', async () => {
      await self.measure()
      discovery.update({ attributes: self.attributes() })
    }),
    every(MAINTENANCE_MS, 'maintenance', () => {
      const attributes = self.attributes()
      if (attributes['Maintenance'] !== discovery.own().attributes['Maintenance']) discovery.update({ attributes })
    }),
  ]
  // Advertise address changes immediately, for example when a laptop moves or a relay disappears.
  const stopAddresses = network.onAddresses((addresses) => discovery.update({ addresses }))
  const addresses = network.addresses()
  if (addresses.join() !== discovery.own().addresses.join()) discovery.update({ addresses })
  void renew(parts).catch((error: unknown) => log.warn({ error }, 'failed to renew the certificate; will retry'))
  return () => {
    stopAddresses()
    timers.forEach((timer) => clearInterval(timer))
  }
}

/**
 * Renews the certificate if it is due. Tries the authority's current addresses, then those it had when this node
 * joined.
 */
async function renew({ vo, network, discovery, log }: PeriodicTaskParts): Promise<void> {
  const addresses = [...(discovery.get(vo.authorityPeer)?.addresses ?? []), ...vo.authorityAddresses]
  const isRenewed = await vo.renew(async (_, request) => (await network.requestJoin(addresses, request)).reply)
  if (isRenewed) log.info({ untilMs: vo.expiresAtMs }, 'certificate renewed')
}
