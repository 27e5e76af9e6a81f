import { hash } from 'node:crypto'
import { mayStoreOn, type Groups, type NodeInfo, type Nodes, type PeerId } from '../../../overlay/index.ts'

/** In a larger grid, a hash of the name chooses this many machines to vote on it. */
const VOTERS_COUNT_MAX = 31

type Machine = Pick<NodeInfo, 'id' | 'name'>

interface Grid {
  readonly trust: { readonly members?: { nodes?(): readonly Machine[] } }
  readonly nodes: Nodes
  readonly groups: Groups
}

/** Lists the roster's machines and the live ones. A machine may appear twice. */
export function rosterMachines({ trust, nodes }: Grid): Machine[] {
  return [...(trust.members?.nodes?.() ?? []), ...nodes.list().filter(({ state }) => state === 'alive')]
}

/**
 * Returns the machines that vote on a name in a `Registry`. A node that has never seen an ephemeral one
 * counts it as silent, and so needs a majority that is also one of the others.
 */
export function registryVoters(grid: Grid, name: string): PeerId[] {
  const { groups, nodes } = grid
  const isLost = (id: PeerId): boolean => groups.recovery?.isGivenUp(id) === true && nodes.get(id)?.state !== 'alive'
  return [...new Set(rosterMachines(grid).map(({ id }) => id))]
    .filter((id) => !isLost(id) && mayStoreOn(nodes, nodes.get(id) ?? { id }))
    .map((id) => ({ id, rank: hash('sha256', `${name} ${id}`) }))
    .sort((one, other) => (one.rank < other.rank ? -1 : 1))
    .slice(0, VOTERS_COUNT_MAX)
    .map(({ id }) => id)
}
