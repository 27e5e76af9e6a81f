import {
  joinersOf,
  REPLICAS_COUNT,
  replicasOf,
  type GroupState,
  type NodeInfo,
  type PeerId,
  type ReplicaPlacement,
} from '../../../overlay/index.ts'
import type { DataHost } from './data-host.ts'
import { filterDraining } from './draining.ts'
import { FREE_SPACE_ATTRIBUTE, type Stores } from './stores.ts'
import type { Volume } from './volume-client.ts'

/** How long a replica may be down before it is replaced. This allows for a restart or a nightly update. */
const REPLACE_MS = 10 * 60_000
const POLL_MS = 25
/** How long a new catalog waits for a node whose file plugin may be about to start. */
const START_MS = 3_000

/** Reports whether a node's file plugin is known not to be running. */
function lacksPlugin(node: NodeInfo | undefined): boolean {
  return node !== undefined && ![node.attributes['Dynamic']].flat().includes(FREE_SPACE_ATTRIBUTE)
}

/** Returns the candidates that can host a new catalog. If they are too few, it gives the others a moment to start. */
export async function confirmHosts(
  { nodes, runtime, sleep }: Pick<DataHost, 'nodes' | 'runtime' | 'sleep'>,
  candidates: readonly PeerId[],
): Promise<readonly PeerId[]> {
  const wantedCount = Math.min(candidates.length, REPLICAS_COUNT - 1)
  for (const untilMs = runtime.nowMs + START_MS; ; await sleep(POLL_MS)) {
    const able = candidates.filter((peer) => !lacksPlugin(nodes.get(peer)))
    if (able.length >= wantedCount || runtime.nowMs >= untilMs) return able
  }
}

/** Waits until all new members of a group have caught up, or until the timeout. */
export async function waitForReplicas(
  { groups, runtime, sleep }: Pick<DataHost, 'groups' | 'runtime' | 'sleep'>,
  { kind, name }: Pick<GroupState, 'kind' | 'name'>,
  timeoutMs: number,
): Promise<void> {
  const untilMs = runtime.nowMs + timeoutMs
  const isComplete = (): boolean => {
    const group = groups.list().find((one) => one.kind === kind && one.name === name)
    return joinersOf(group?.configuration).length === 0
  }
  while (!isComplete() && runtime.nowMs < untilMs) await sleep(POLL_MS)
}

export interface CatalogReplicasContext {
  readonly host: Pick<DataHost, 'nodes' | 'log' | 'trust'>
  readonly placement: ReplicaPlacement
  readonly stores: Stores
}

/**
 * Makes at most one change to the replicas of a catalog that this node leads, and returns whether it did. Replicas
 * leave draining and revoked nodes.
 */
export async function maintainCatalogReplicas(
  { host, placement, stores }: CatalogReplicasContext,
  volume: Pick<Volume, 'name' | 'group' | 'change'>,
): Promise<boolean> {
  const { group } = volume
  if (group?.role !== 'leader') return false
  const draining = await filterDraining(host, new Set(replicasOf(group.configuration)))
  const excluded = await stores.excluded(replicasOf(group.configuration))
  const change = await placement.plan(group, {
    replaceMs: REPLACE_MS,
    // A catalog can be of any size.
    catchUpMs: Infinity,
    isUnfit: (peer) => draining.includes(peer) || excluded.includes(peer) || host.trust.isNodeRemoved?.(peer) === true,
    search: async () => (await stores.offers()).map(({ id }) => id),
    async confirm(candidates, { isOptional }) {
      // Any node is better than a dead one. A working replica moves only to a store with free space, which is not draining.
      const offers = isOptional ? await stores.renew().then(() => stores.offers()) : undefined
      return offers?.map(({ id }) => id) ?? candidates.filter((peer) => !lacksPlugin(host.nodes.get(peer)))
    },
  })
  if (!change) return false
  await Promise.all(change.peers.map((peer) => volume.change(change.action, peer, change.votersCountMin)))
  host.log.info({ volume: volume.name, ...change }, 'changed the catalog replicas of a volume')
  return true
}
