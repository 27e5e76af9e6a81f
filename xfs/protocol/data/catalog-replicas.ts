import {
  joinersOf,
  peersOf,
  replicasOf,
  type GroupState,
  type NodeInfo,
  type ReplicaPlacement,
} from '../../../overlay/index.ts'
import { DISSOLVE_FORMAT } from '../catalog/index.ts'
import type { DataHost } from './data-host.ts'
import { filterDraining } from './draining.ts'
import type { Stores } from './stores.ts'
import type { Volume } from './volume-client.ts'

/** How long a replica may be down before it is replaced. This allows for a restart or a nightly update. */
const REPLACE_MS = 10 * 60_000
const POLL_MS = 25

/** Returns the newest catalog format that each member of a group reads, or undefined for an unknown node. */
export function replicaFormats(
  { nodes }: Pick<DataHost, 'nodes'>,
  group: GroupState | undefined,
): (number | undefined)[] {
  const { voters = [], learners = [] } = group?.configuration ?? {}
  return [...voters.map(({ peer }) => peer), ...learners].map((peer) => formatReadBy(nodes.get(peer)))
}

/** Reports whether each member of a group knows the `dissolve` command, or has been removed from the grid. */
export function canDissolve(
  { nodes, trust }: Pick<DataHost, 'nodes' | 'trust'>,
  group: GroupState | undefined,
): boolean {
  return (
    group !== undefined &&
    peersOf(group.configuration).every(
      (peer) => (formatReadBy(nodes.get(peer)) ?? 1) >= DISSOLVE_FORMAT || trust.isNodeRemoved?.(peer),
    )
  )
}

function formatReadBy(node: NodeInfo | undefined): number | undefined {
  return node && (Number(node.attributes['CatalogFormat']) || 1)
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
  readonly host: Pick<DataHost, 'nodes' | 'log'>
  readonly placement: ReplicaPlacement
  readonly stores: Stores
}

/**
 * Makes at most one change to the replicas of a catalog that this node leads, and returns whether it did. Replicas
 * leave draining nodes, and go only to nodes that read the catalog's format.
 */
export async function maintainCatalogReplicas(
  { host, placement, stores }: CatalogReplicasContext,
  volume: Pick<Volume, 'name' | 'group' | 'change'>,
  formatInUse: () => number,
): Promise<boolean> {
  const { group } = volume
  if (group?.role !== 'leader') return false
  const draining = await filterDraining(host, new Set(replicasOf(group.configuration)))
  const excluded = await stores.excluded(replicasOf(group.configuration))
  const change = await placement.plan(group, {
    replaceMs: REPLACE_MS,
    // A catalog can be of any size.
    catchUpMs: Infinity,
    isUnfit: (peer) => draining.includes(peer) || excluded.includes(peer),
    search: async () => (await stores.offers()).map(({ id }) => id),
    async confirm(candidates, { isOptional }) {
      // Any node is better than a dead one. A working replica moves only to a store with free space, which is not draining.
      const offers = isOptional ? await stores.renew().then(() => stores.offers()) : undefined
      const willing = offers?.map(({ id }) => id) ?? candidates
      return willing.filter((peer) => (formatReadBy(host.nodes.get(peer)) ?? 1) >= formatInUse())
    },
  })
  if (!change) return false
  await Promise.all(change.peers.map((peer) => volume.change(change.action, peer, change.votersCountMin)))
  host.log.info({ volume: volume.name, ...change }, 'changed the catalog replicas of a volume')
  return true
}
