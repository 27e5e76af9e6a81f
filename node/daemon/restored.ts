import type { Log, PeerId } from '../../overlay/index.ts'
import type { Marker } from '../data/index.ts'
import type { Network } from '../net/index.ts'
import { loadRestoredState, type DaemonGroups, type GroupDatabase, type RestoredState } from '../replica/index.ts'
import type { Vo } from '../vo/index.ts'

const ASK_MS = 5_000

interface Parts {
  readonly dataDir: string
  readonly vo: Vo
  readonly network: Network
  readonly groups: DaemonGroups
  readonly database: GroupDatabase
  readonly log: Log
}

/** Connects a restored node's replicas to the roster and the network. Call it before any kind of group is registered. */
export async function startRestored(marker: Marker<'restored.json'>, parts: Parts): Promise<RestoredState> {
  const {
    vo: { roster },
    network,
    groups,
    log,
  } = parts
  const others = (): Map<PeerId, string> => {
    const { view } = roster
    // The roster of a grid created by release 0.1 may not list every machine yet.
    const ids = [...view.nodes.keys(), ...network.connected()].filter(
      (id) =>
        id !== network.self &&
        !view.nodes.get(id)?.isClient &&
        ['active', 'unknown'].includes(view.standingOf('node', id)),
    )
    return new Map(ids.map((id) => [id, view.nodes.get(id)?.name ?? id]))
  }
  const hasReplica = async (peer: PeerId, group: string): Promise<boolean> => {
    // A node serves its API only after it has opened its replicas.
    const response = await network.peerFetch(peer)('http://peer/status', { signal: AbortSignal.timeout(ASK_MS) })
    await response.body?.cancel()
    if (!response.ok) throw new Error(`${peer} has not started yet`)
    return groups.isHostedBy(peer, group, ASK_MS)
  }
  const state = new (await loadRestoredState())(
    {
      ...parts,
      self: network.self,
      others,
      hasReplica,
      withhold: (group, isWithheld) => groups.withhold(group, isWithheld),
    },
    marker,
  )
  await state.start()
  groups.onFollowed = (name) =>
    void state
      .markCurrent(name)
      .catch((error: unknown) => log.warn({ error }, 'failed to record that a replica is current'))
  roster.watch(() => state.review())
  network.onAdmitted(() => state.review())
  return state
}
