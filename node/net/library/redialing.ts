import { startTask, type Repeating } from '../../../lib/common/index.ts'
import { BoundedMap, type Contact, type GossipDiscovery, type PeerId } from '../../../overlay/index.ts'
import { Rejoiner } from '../connections/index.ts'
import type { EmbeddedNetwork } from './embedded-network.ts'

const TICK_MS = 1_000
/**
 * The time between two dials of a missing bootstrap peer by the whole overlay. It starts short, so that a restarted peer
 * is found before it answers a query, and grows to the maximum over `SLOWDOWN_MS`.
 */
const BOOTSTRAP_DIAL_MS_MIN = 500
const BOOTSTRAP_DIAL_MS_MAX = 10_000
const SLOWDOWN_MS = 1_200_000
/** The time after which a node without a listener dials the same member again, and its limit on dials per tick. */
const DIAL_OUT_AGAIN_MS = 15_000
const DIAL_OUT_COUNT_MAX = 8
const DIALED_COUNT_MAX = 1_024

export interface RedialingDependencies {
  readonly network: EmbeddedNetwork
  readonly discovery: GossipDiscovery
  readonly bootstrap: readonly Contact[]
  /** Joins the overlay through a peer, or merges with its part of it. Rejects if it does not answer. */
  readonly join: (contact: Contact) => Promise<void>
  /** Returns the number of further connections that this service may keep open. */
  readonly freeCount: () => number
}

/** Starts the tasks that dial the peers which cannot find or dial this node themselves. */
export function startRedialing(parts: RedialingDependencies): Repeating[] {
  const { network, discovery, join } = parts
  const host = { runtime: network.host.runtime, log: network.log }
  const members = new Rejoiner({ ...host, join })
  const rounds = {
    'absent node dialling': () => members.dialMember(discovery.list()),
    'bootstrap dialling': dialingBootstrap(parts, new Rejoiner({ ...host, join })),
    'dialling out': dialingOut(parts),
  }
  return Object.entries(rounds).map(([name, round]) =>
    startTask(host, { name, intervalMs: TICK_MS, keepsPace: true }, round),
  )
}

/** A bootstrap peer that restarts knows no other node, and would start a second overlay with those that join later. */
function dialingBootstrap(
  { network, discovery, bootstrap }: RedialingDependencies,
  rejoiner: Rejoiner,
): () => Promise<void | 'idle'> {
  const { runtime } = network.host
  let allSeenAtMs = runtime.nowMs
  return () => {
    const absent = bootstrap.filter(({ peer }) => discovery.get(peer)?.state !== 'alive')
    // The state of a peer in another cell is unknown here. That cell dials it if it fails.
    if (discovery.hasSeveralCells?.() && absent.every(({ peer }) => discovery.get(peer) === undefined)) {
      allSeenAtMs = runtime.nowMs
      return rejoiner.dial(absent, Math.ceil(discovery.selectionState.nodeCount), BOOTSTRAP_DIAL_MS_MAX)
    }
    if (absent.length === 0) allSeenAtMs = runtime.nowMs
    const share = Math.min(1, (runtime.nowMs - allSeenAtMs) / SLOWDOWN_MS)
    const intervalMs = Math.max(BOOTSTRAP_DIAL_MS_MIN, share * BOOTSTRAP_DIAL_MS_MAX)
    return rejoiner.dial(absent, absent.length > 0 ? discovery.selectionState.homeCount : 0, intervalMs)
  }
}

/** A node without a listener, such as a browser, may be reachable only over the connections that it has opened. */
function dialingOut({ network, discovery, freeCount }: RedialingDependencies): () => void | 'idle' {
  const { runtime, self } = network.host
  const dialedAtMs = new BoundedMap<PeerId, number>(DIALED_COUNT_MAX)
  return () => {
    if (network.isListening()) return 'idle'
    const connected = new Set([self, ...network.connectedPeers()])
    const due = discovery
      .list()
      .filter(({ id, state, addresses }) => state === 'alive' && addresses.length > 0 && !connected.has(id))
      .filter(({ id }) => runtime.nowMs - (dialedAtMs.get(id) ?? -Infinity) >= DIAL_OUT_AGAIN_MS)
    for (const { id: peer } of due.slice(0, Math.max(0, Math.min(DIAL_OUT_COUNT_MAX, freeCount())))) {
      dialedAtMs.renew(peer, runtime.nowMs)
      network.connect(peer).catch((error: unknown) => network.log.debug({ peer, error }, 'cannot dial a member'))
    }
  }
}
