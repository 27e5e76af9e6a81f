import { createDiscovery, DAEMON_PROBE_TIMEOUTS, type Discovery, type DiscoveryEvent } from '../../overlay/index.ts'
import type { Log } from '../../overlay/contract/index.ts'
import type { Network } from '../net/index.ts'
import type { JoinedGrid } from './grid.ts'
import type { NodeStateStore } from './state-store.ts'
import type { SelfDescription } from './self-description.ts'

/**
 * Discovery on the real network: it learns where to dial from descriptors, and whom to doubt from broken connections; what it refuses
 * counts against who sent it.
 */
export async function startDiscovery(parts: {
  readonly name: string
  readonly contacts: JoinedGrid['contacts']
  readonly self: SelfDescription
  readonly stateStore: NodeStateStore
  readonly network: Network
  readonly log: Log
}): Promise<Discovery> {
  const { name, contacts, self, stateStore, network, log } = parts
  const discovery = createDiscovery(
    {
      host: network,
      onAddress: (peer, addresses) => network.know(peer, addresses),
      store: (kept) => void stateStore.saveDiscovery(kept),
      onEvent: (event) => {
        if (event.type === 'refused') network.blame(event.peer, event)
        logEvent(log, event)
      },
    },
    {
      name,
      addresses: network.addresses(),
      attributes: self.attributes(),
      seeds: contacts.filter(({ peer }) => peer !== network.self),
      kept: await stateStore.discovery(),
      sampling: { cycleMs: SHUFFLE_MS },
      membership: DAEMON_PROBE_TIMEOUTS,
    },
  )
  // A connection that breaks is the first sign of a daemon that was killed; a silent daemon, that its connection may be dead.
  network.onLost((peer) => discovery.doubt(peer))
  discovery.watch(({ id, state }) => {
    if (state === 'suspect' || state === 'dead') network.doubt(id)
  })
  return discovery
}

/**
 * Between two shuffles that a daemon starts. Descriptors of real machines have 600 bytes, and shuffles of eight of them are three quarters
 * of what an idle daemon says: 1.9 kB/s at 5 s, 1.3 at this. Who just started shuffles every second all the same.
 */
const SHUFFLE_MS = 7_000

function logEvent(log: Log, event: DiscoveryEvent): void {
  const { type, ...fields } = event
  if (type === 'refused') log.debug(fields, 'refused what a peer sent')
  else
    log.warn(fields, type === 'offer-failed' ? 'a source of attributes failed' : 'what was kept of the grid is damaged')
}
