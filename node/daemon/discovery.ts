import {
  createDiscovery,
  DAEMON_PROBE_TIMEOUTS,
  selectionOptionsFor,
  type Discovery,
  type DiscoveryEvent,
} from '../../overlay/index.ts'
import type { Log } from '../../overlay/contract/index.ts'
import type { Network } from '../net/index.ts'
import type { JoinedGrid } from './grid.ts'
import type { NodeStateStore } from './state-store.ts'
import type { SelfDescription } from './self-description.ts'
import { startClientDiscovery, type ClientDiscovery } from '../gateway/index.ts'
import type { DaemonOptions } from './options.ts'
import type { KnownNodes } from './presence/index.ts'

interface DiscoveryParts {
  readonly options: Pick<DaemonOptions, 'name' | 'isClient' | 'plugins' | 'ticket' | 'discovery'>
  readonly contacts: JoinedGrid['contacts']
  readonly self: SelfDescription
  readonly stateStore: NodeStateStore
  readonly remembered: KnownNodes
  readonly network: Network
  readonly vo: JoinedGrid['vo']
  readonly log: Log
}

/** Starts discovery: by gossip on a node, and through a gateway on a client, for which it is also returned as `client`. */
export async function startDiscovery(
  parts: DiscoveryParts,
): Promise<{ discovery: Discovery; client?: ClientDiscovery; stop: () => void }> {
  const { options, contacts: seeds, stateStore, network, vo } = parts
  // Gossip stops with the network.
  if (!options.isClient) return { discovery: await startGossip(parts), stop: () => {} }
  const plugins = ['aem', 'xfs'].filter((name) => name in options.plugins)
  const started = startClientDiscovery(
    { network, vo, store: (kept) => void stateStore.saveDiscovery(kept) },
    {
      name: options.name,
      seeds,
      plugins,
      kept: options.ticket === undefined ? await stateStore.discovery() : undefined,
    },
  )
  return { ...started, client: started.discovery }
}

/**
 * Connects discovery to the real network. Descriptors supply dial addresses, lost connections trigger probes, and
 * rejected messages count against the sender's score.
 */
async function startGossip({
  options,
  contacts,
  self,
  stateStore,
  remembered,
  network,
  vo,
  log,
}: DiscoveryParts): Promise<Discovery> {
  const discovery = createDiscovery(
    {
      host: network,
      remembered,
      onAddress: (peer, addresses) => network.know(peer, addresses),
      store: (kept) => void stateStore.saveDiscovery(kept),
      isRemoved: (peer) => vo.roster.view.isGone(peer),
      onEvent: (event) => {
        if (event.type === 'refused') network.penalize(event.peer, event)
        logEvent(log, event)
      },
    },
    {
      name: options.name,
      addresses: network.addresses(),
      attributes: self.attributes(),
      seeds: contacts.filter(({ peer }) => peer !== network.self),
      kept: await stateStore.discovery(),
      sampling: { cycleMs: SHUFFLE_MS },
      membership: DAEMON_PROBE_TIMEOUTS,
      selection: selectionOptionsFor(options.discovery),
      followsRemoteNodes: true,
    },
  )
  discovery.watch((node) => remembered.note(node))
  network.useAddresses((peer) => discovery.addressesOf(peer))
  // A lost connection is the first sign of a killed daemon. Conversely, a silent peer may have a dead connection.
  network.onLost((peer) => discovery.requestProbe(peer))
  discovery.watch(({ id, state }) => {
    if (state === 'suspect' || state === 'dead') network.requestProbe(id)
  })
  return discovery
}

/**
 * The interval between peer sampling shuffles. A shuffle carries 8 descriptors of about 600 bytes, and shuffles are 75%
 * of an idle daemon's traffic: 1.9 kB/s at 5 s and 1.3 kB/s at 7 s. A node that has just started shuffles every second
 * regardless.
 */
export const SHUFFLE_MS = 7_000

function logEvent(log: Log, event: DiscoveryEvent): void {
  const { type, ...fields } = event
  if (type === 'refused') log.debug(fields, 'rejected a message from a peer')
  else
    log.warn(fields, type === 'offer-failed' ? 'failed to read dynamic attributes' : 'saved discovery state is corrupt')
}
