import { shuffle, type Absences, type GroupState, type PeerId, type NodeInfo } from '../../../overlay/index.ts'
import { zoneByZone } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { filterDraining } from './draining.ts'
import { zoneOf, type Stores } from './stores.ts'
import type { Volume } from './volumes.ts'

/** The number of catalog replicas. Three tolerate the loss of any one. */
export const CATALOG_REPLICAS_COUNT = 3
/** How long a replica may be down before it is replaced. This allows for a restart or a nightly update. */
const REPLACE_MS = 10 * 60_000
const POLL_MS = 25

type Runtime = Pick<DataHost, 'self' | 'nodes' | 'groups' | 'runtime'>

/**
 * Chooses nodes for further catalog replicas, in different zones if possible. Never grows one replica to two, because
 * the failure of either would then stop the catalog.
 */
export function chooseCatalogReplicas(
  host: Runtime,
  except: ReadonlySet<PeerId> = new Set([host.self]),
  among: readonly { readonly id: PeerId }[] = host.nodes.list(),
): PeerId[] {
  const spares = among.filter(
    ({ id }) => host.nodes.get(id)?.state === 'alive' && !except.has(id) && !host.groups.recovery?.retiring.has(id),
  )
  const wantedCount = CATALOG_REPLICAS_COUNT - except.size
  if (except.size === 1 && spares.length < wantedCount) return []
  const drawn = shuffle(spares, host.runtime.rng).map(({ id }) => ({ id, zone: zoneOf(host, id) }))
  return zoneByZone(
    drawn,
    Array.from(except, (id) => zoneOf(host, id)),
  ).slice(0, wantedCount)
}

/** Returns the newest catalog format that each member of a group reads, or undefined for an unknown node. */
export function replicaFormats(
  { nodes }: Pick<DataHost, 'nodes'>,
  group: GroupState | undefined,
): (number | undefined)[] {
  const { voters = [], learners = [] } = group?.configuration ?? {}
  return [...voters.map(({ peer }) => peer), ...learners].map((peer) => formatReadBy(nodes.get(peer)))
}

function formatReadBy(node: NodeInfo | undefined): number | undefined {
  return node && (Number(node.attributes['CatalogFormat']) || 1)
}

/** Waits until all learners of a group have become voters, or until the timeout. */
export async function waitForVoters(
  { groups, runtime, sleep }: Pick<DataHost, 'groups' | 'runtime' | 'sleep'>,
  { kind, name }: Pick<GroupState, 'kind' | 'name'>,
  timeoutMs: number,
): Promise<void> {
  const untilMs = runtime.nowMs + timeoutMs
  const isComplete = (): boolean => {
    const group = groups.list().find((one) => one.kind === kind && one.name === name)
    return group === undefined || group.configuration.learners.length === 0
  }
  while (!isComplete() && runtime.nowMs < untilMs) await sleep(POLL_MS)
}

export interface CatalogReplicasContext {
  readonly host: Runtime & Pick<DataHost, 'log'>
  readonly absences: Absences
  readonly stores: Stores
}

interface Change {
  readonly fresh: readonly PeerId[]
  readonly going?: PeerId | undefined
}
const NO_CHANGE: Change = { fresh: [] }

/**
 * Brings a catalog that this node leads up to its full number of replicas, and replaces a replica that is draining or
 * has been down for too long. Makes at most one change, and returns whether it did.
 */
export async function maintainCatalogReplicas(
  dependencies: CatalogReplicasContext,
  volume: Pick<Volume, 'name' | 'group' | 'change'>,
  formatInUse: () => number = () => 1,
): Promise<boolean> {
  const { host } = dependencies
  const { group, name } = volume
  if (group?.role !== 'leader') return false
  const retirement = nextRetirement(host, group)
  const { fresh, going } = retirement ?? (await nextChange(dependencies, group))
  if (fresh.length === 0 && going === undefined) return false
  // The choice is random, so a later round can find an upgraded node.
  if (fresh.some((peer) => (formatReadBy(host.nodes.get(peer)) ?? 1) < formatInUse())) return false
  await Promise.all(fresh.map((peer) => volume.change('add', peer)))
  // A single replica may hand over to another single one, but a catalog with three drops below three only for a retirement.
  const leftCountMin =
    retirement || group.configuration.voters.length < CATALOG_REPLICAS_COUNT ? 1 : CATALOG_REPLICAS_COUNT
  if (going !== undefined) await volume.change('remove', going, leftCountMin)
  host.log.info({ volume: name, fresh, going }, 'changed the catalog replicas of a volume')
  return true
}

/** Lists the nodes that may be given a replica of a catalog. */
function eligibleFor(
  { groups }: Runtime,
  { kind, name }: GroupState,
  among: readonly Pick<NodeInfo, 'id'>[],
): Pick<NodeInfo, 'id'>[] {
  return among.filter(({ id }) => groups.recovery?.mayHost(kind, name, id) ?? true)
}

/** Replaces a replica on a retiring node. Without a spare node, removes it if a majority of the others is up. */
function nextRetirement(host: Runtime, group: GroupState): Change | undefined {
  const { voters, learners } = group.configuration
  const members = [...learners, ...voters.map(({ peer }) => peer)]
  const going = members.find((peer) => host.groups.recovery?.retiring.has(peer))
  if (going === undefined) return undefined
  if (learners.length > 0) return learners.includes(going) ? { fresh: [], going } : undefined
  const staying = members.filter((peer) => peer !== going)
  const spares = eligibleFor(host, group, host.nodes.list())
  const fresh = staying.length < CATALOG_REPLICAS_COUNT ? chooseCatalogReplicas(host, new Set(staying), spares) : []
  const next = [...staying, ...fresh]
  const upCount = next.filter((peer) => host.nodes.get(peer)?.state === 'alive').length
  return 2 * upCount > next.length ? { fresh, going } : NO_CHANGE
}

async function nextChange({ host, absences, stores }: CatalogReplicasContext, group: GroupState): Promise<Change> {
  const { voters, learners } = group.configuration
  const isGone = (peer: PeerId): boolean => absences.awayMs(peer) > REPLACE_MS
  // A replica is already joining. Wait for it unless it has failed.
  if (learners.length > 0) return { fresh: [], going: learners.find(isGone) }
  const replicas = new Set(voters.map(({ peer }) => peer))
  const gone = [...replicas].find(isGone)
  const more =
    gone === undefined && replicas.size < CATALOG_REPLICAS_COUNT
      ? chooseCatalogReplicas(host, replicas, eligibleFor(host, group, host.nodes.list()))
      : []
  if (more.length > 0) return { fresh: more }
  const [going] = gone === undefined ? await filterDraining(host, replicas) : [gone]
  // Four replicas tolerate no more failures than three.
  if (replicas.size > CATALOG_REPLICAS_COUNT)
    return { fresh: [], going: going ?? [...replicas].find((peer) => peer !== host.self) }
  if (going === undefined) return NO_CHANGE
  // Any node is better than a dead one. A draining node is only replaced by one with free space, which is not draining.
  const among = going === gone ? host.nodes.list() : await stores.renew().then(() => stores.offers())
  const staying = new Set([...replicas].filter((peer) => peer !== going))
  const [spare] = chooseCatalogReplicas(
    host,
    staying,
    eligibleFor(host, group, among).filter(({ id }) => id !== going),
  )
  if (spare !== undefined) return { fresh: [spare], going }
  // Two replicas are less available than one, because both must be up.
  return replicas.size === 2 ? { fresh: [], going } : NO_CHANGE
}
