import {
  availabilityOf,
  protocolMismatches,
  replicasOf,
  RoostError,
  type GroupState,
  type NodeInfo,
  type PeerId,
} from '../../../overlay/index.ts'
import type { DataHost } from './data-host.ts'
import type { Volume } from './volume-client.ts'

/**
 * Only a leader publishes its catalog in the directory, so a volume that has lost its quorum disappears from there.
 * The surviving replicas list such volumes in this node attribute, separated by spaces, which lets other nodes
 * distinguish an unreachable volume from one that does not exist.
 */
const LEADERLESS_ATTRIBUTE = 'LeaderlessVolumes'
/** How many volumes one node advertises. The limit keeps the attribute short. */
const ADVERTISED_COUNT_MAX = 32
const SEARCH_COUNT_MAX = 64
const SEARCH_MS = 2_000

type NodesHost = Pick<DataHost, 'nodes'>

/** Returns the node attribute that advertises the given catalog replicas that have no live leader or no quorum. */
export function advertiseLeaderless({ nodes }: NodesHost, groups: readonly GroupState[]): Record<string, string> {
  const isLeaderless = ({ leader, configuration: { voters } }: GroupState): boolean =>
    leader === undefined ||
    isDown(nodes.get(leader)) ||
    // A leader takes an election timeout to notice that it has lost its quorum.
    2 * voters.filter(({ peer }) => isDown(nodes.get(peer))).length >= voters.length
  const names = groups.filter(isLeaderless).map(({ name }) => name)
  return names.length === 0 ? {} : { [LEADERLESS_ATTRIBUTE]: names.slice(0, ADVERTISED_COUNT_MAX).join(' ') }
}

/** Asks the grid for volumes whose catalog has no leader. Skips the search while every known node is up. */
export async function findLeaderless(host: NodesHost): Promise<readonly string[]> {
  if (listDownNodes(host).length === 0) return []
  const query = { where: `${LEADERLESS_ATTRIBUTE} =!= undefined`, count: SEARCH_COUNT_MAX }
  const { candidates } = await host.nodes.find(query, { timeoutMs: SEARCH_MS })
  return candidates
    .flatMap(({ attributes }) => String(attributes[LEADERLESS_ATTRIBUTE]).split(' ', ADVERTISED_COUNT_MAX))
    .filter((name) => /^[a-z0-9]([a-z0-9-]{0,22}[a-z0-9])?$/.test(name))
}

/** Returns the names of the known nodes that are suspect, dead or have left. */
export function listDownNodes({ nodes }: NodesHost): string[] {
  return nodes
    .list()
    .filter(isDown)
    .map(({ name }) => name)
    .sort()
}

/** Returns a node's name for use in a message, or its id if the node is unknown. */
export function nodeName({ nodes }: NodesHost, id: PeerId): string {
  return nodes.get(id)?.name ?? id
}

/** Builds the error for a catalog that does not answer. `group` is this node's replica of it, if there is one. */
export function catalogUnreachable(
  host: NodesHost,
  { name, group, allowsOffline }: Pick<Volume, 'name' | 'group' | 'allowsOffline'>,
  cause: RoostError,
): RoostError {
  const voters = group?.configuration.voters.map(({ peer }) => peer) ?? []
  const namesOf = (peers: readonly PeerId[]): string[] => peers.map((peer) => nodeName(host, peer)).sort()
  const isAbsent = (peer: PeerId): boolean => isDown(host.nodes.get(peer))
  // If enough voters are up, this replica has missed a change, and the votes are with one that is down.
  const hasMajority = 2 * voters.filter(isAbsent).length < voters.length
  const absent = hasMajority ? replicasOf(group?.configuration).filter(isAbsent) : voters.filter(isAbsent)
  const down = group ? namesOf(absent) : listDownNodes(host)
  const reason =
    voters.length > 0 && !(hasMajority && down.length > 0)
      ? `needs ${Math.floor(voters.length / 2) + 1} of ${namesOf(voters).join(', ')}`
      : 'did not answer'
  const [mismatch] = protocolMismatches(host.nodes.list().filter((node) => down.includes(node.name)))
  const details = mismatch ? `; ${mismatch.message}` : down.length > 0 ? `; ${describeDownNodes(down)}` : ''
  return new RoostError('GROUP_UNREACHABLE', `volume ${name} is unreachable: its catalog ${reason}${details}`, {
    cause,
    certain: cause.certain,
    data: { ...cause.data, volume: name },
    hint: mismatch
      ? `${mismatch.hint}, or read the copies that are up with --stale`
      : "start the nodes that are down (see `roost nodes`), or read the copies that are up with --stale; if the nodes are revoked or lost for good, the volume's owner or an admin can run `roost recover`" +
        offlineAdvice(host, name, allowsOffline),
  })
}

function offlineAdvice(host: NodesHost, name: string, allowsOffline: boolean): string {
  if (allowsOffline) return '. Jobs never work offline, nor do machines without a replica of the catalog'
  if (!lacksServer(host)) return ''
  return `. To work without a quorum next time, run \`roost fs policy ${name} --offline\` once it is back`
}

/** Reports whether the grid has several machines, of which none is known to be always on. */
export function lacksServer({ nodes }: NodesHost): boolean {
  const all = nodes.list()
  return all.length > 1 && !all.some((node) => availabilityOf(node)?.kind === 'always')
}

/** Reports whether the grid has other machines, and all of them are down. */
export function reachesNoOther({ nodes }: NodesHost): boolean {
  const all = nodes.list()
  return all.length > 1 && all.filter((node) => !isDown(node)).length <= 1
}

const NAMED_COUNT_MAX = 8

/** Formats node names as in `m2, m3 are down`. Long lists are cut short. */
export function describeDownNodes(names: readonly string[]): string {
  const more = names.length > NAMED_COUNT_MAX ? ` and ${names.length - NAMED_COUNT_MAX} more` : ''
  return `${names.slice(0, NAMED_COUNT_MAX).join(', ')}${more} ${names.length === 1 ? 'is' : 'are'} down`
}

function isDown(node: NodeInfo | undefined): boolean {
  return node !== undefined && node.state !== 'alive'
}
