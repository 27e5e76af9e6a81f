import type { Host, NodeInfo } from '../../../overlay/contract/index.ts'

/** Returns the nodes that should have data, by name: with those that have been down for long, without removed ones. */
export async function gridNodes({
  self,
  grid,
  trust,
  gateway,
}: Pick<Host, 'self' | 'grid' | 'trust' | 'gateway'>): Promise<NodeInfo[]> {
  // Refresh a client's list. If it is offline, every node fails to answer.
  await gateway?.().catch(() => {})
  const { nodes, forgotten } = await grid.census()
  // A live node that the roster does not know yet has just joined.
  const isNew = ({ id, state }: NodeInfo): boolean => state === 'alive' && !trust.members?.sponsorOf(id)
  const current = nodes.filter((node) => node.id === self || !trust.isNodeRemoved?.(node.id) || isNew(node))
  return [...current, ...forgotten].sort((one, other) =>
    `${one.name} ${one.id}` < `${other.name} ${other.id}` ? -1 : 1,
  )
}
