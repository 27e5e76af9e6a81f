import { setTimeout as sleep } from 'node:timers/promises'
import {
  createDiscovery,
  DAEMON_PROBE_TIMEOUTS,
  ringCountFor,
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
import type { KnownNodes, OtherVersions } from './presence/index.ts'

interface DiscoveryParts {
  readonly options: Pick<DaemonOptions, 'name' | 'isClient' | 'plugins' | 'ticket' | 'discovery' | 'idleConnections'>
  readonly contacts: JoinedGrid['contacts']
  readonly self: SelfDescription
  readonly stateStore: NodeStateStore
  readonly remembered: KnownNodes
  readonly otherVersions: OtherVersions
  readonly network: Network
  readonly vo: JoinedGrid['vo']
  readonly log: Log
}

/** The grid size above which a new node waits for its plugins before it enters. */
const SMALL_GRID_COUNT_MAX = 10
/** The longest that such a node delays its start to learn the members. */
const ENTER_MS_MAX = 2_000
const POLL_MS = 50

export interface StartedDiscovery {
  readonly discovery: Discovery
  readonly client?: ClientDiscovery
  /** Makes this node known to the grid, if it is not yet. Call it once the plugins have offered their attributes. */
  readonly enter?: () => Promise<void>
  readonly stop: () => void
}

/** Starts discovery: by gossip on a node, and through a gateway on a client, for which it is also returned as `client`. */
export async function startDiscovery(parts: DiscoveryParts): Promise<StartedDiscovery> {
  const { options, contacts: seeds, stateStore, network, vo } = parts
  if (!options.isClient) {
    // Each plugin changes the descriptor as it starts, and every node would process each version.
    const waits = options.ticket !== undefined && vo.roster.view.nodes.size > SMALL_GRID_COUNT_MAX
    const discovery = await startGossip(waits ? { ...parts, contacts: [] } : parts)
    // Gossip stops with the network.
    return { discovery, ...(waits && { enter: () => enterGrid(discovery, seeds) }), stop: () => {} }
  }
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

async function enterGrid(discovery: Discovery, contacts: JoinedGrid['contacts']): Promise<void> {
  for (const contact of contacts) discovery.introduce(contact)
  const hasEntered = (): boolean => discovery.partners?.() !== undefined || discovery.hasSeveralCells?.() === true
  for (let ms = 0; ms < ENTER_MS_MAX && !hasEntered(); ms += POLL_MS) await sleep(POLL_MS)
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
  otherVersions,
  network,
  vo,
  log,
}: DiscoveryParts): Promise<Discovery> {
  const discovery = createDiscovery(
    {
      host: network,
      links: network,
      remembered: otherVersions,
      onAddress: (peer, addresses) => network.know(peer, addresses),
      store: (kept) => void stateStore.saveDiscovery(kept),
      isRemoved: (peer) => vo.roster.view.isGone(peer),
      isNetworkBooted: (peer) => vo.roster.view.isNetworkBooted(peer),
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
      ringCount: ringCountFor(options.idleConnections),
    },
  )
  network.useTopology(discovery)
  discovery.watch((node) => remembered.note(node, discovery.descriptorOf(node.id)))
  network.useAddresses((peer) => {
    // A peer may have reported a later address of a node that is down.
    const addresses = [...(remembered.lastOf(peer)?.addresses ?? []), ...(discovery.addressesOf(peer) ?? [])]
    return addresses.length > 0 ? addresses : undefined
  })
  // A lost connection is the first sign of a killed daemon. Conversely, a silent peer may have a dead connection.
  network.onLost((peer) => discovery.requestProbe(peer))
  discovery.watch(({ id, state }) => {
    if (state === 'suspect' || state === 'dead') network.requestProbe(id)
  })
  return discovery
}

/**
 * The interval between peer sampling shuffles. A shuffle carries 8 descriptors of about 600 bytes each way. A node that
 * has just started shuffles every second, and one that knows the grid skips most shuffles.
 */
export const SHUFFLE_MS = 7_000

function logEvent(log: Log, event: DiscoveryEvent): void {
  const { type, ...fields } = event
  if (type === 'refused') log.debug(fields, 'rejected a message from a peer')
  else
    log.warn(fields, type === 'offer-failed' ? 'failed to read dynamic attributes' : 'saved discovery state is corrupt')
}
