import type { NodeInfo, WholeGrid } from '../../../overlay/contract/index.ts'
import { isAway, RoostError } from '../../../overlay/index.ts'
import type { NetLink } from '../../api/index.ts'
import type { Network } from '../../net/index.ts'
import type { Reconnection } from '../reconnect/index.ts'

interface LinkParts {
  readonly network: Network
  readonly grid: WholeGrid
  readonly reconnection: Pick<Reconnection, 'nameOf'>
}

/** Describes the links to all other nodes, or to the one that is named. */
export async function listLinks(parts: LinkParts, nameOrId?: string): Promise<NetLink[]> {
  const { network, grid } = parts
  const nodes = nameOrId === undefined ? (await grid.census()).nodes : [await resolveOther(parts, nameOrId)]
  return nodes
    .filter(({ id, state }) => id !== network.self && (state !== 'left' || nameOrId !== undefined))
    .toSorted((one, other) => one.name.localeCompare(other.name, 'en', { numeric: true }))
    .map((node) => describeLink(parts, node))
}

/** Probes the link to a node, and describes it. */
export async function measureLink(parts: LinkParts, nameOrId: string, signal: AbortSignal): Promise<NetLink> {
  const node = await resolveOther(parts, nameOrId)
  await parts.network.links.probe(node.id, signal)
  return describeLink(parts, node)
}

async function resolveOther({ network, grid }: LinkParts, nameOrId: string): Promise<NodeInfo> {
  const node = await grid.resolve(nameOrId)
  if (node.id === network.self)
    throw new RoostError('USAGE', `${node.name} is this machine`, { hint: 'name the other end of the link' })
  return node
}

function describeLink({ network: { links }, reconnection }: LinkParts, node: NodeInfo): NetLink {
  const { id, name, state } = node
  const via = links.viaOf(id)
  return {
    name,
    state,
    ...(isAway(node) && { isAway: true }),
    ...(via && { via: { id: via, name: reconnection.nameOf(via) } }),
    ...links.get(id),
  }
}
