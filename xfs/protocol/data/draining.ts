import type { PeerId } from '../../../overlay/index.ts'
import type { DataHost } from './data-host.ts'

/** The attribute of a draining node. It is true while the node still has objects to move, and false afterwards. */
export const DRAINING_ATTRIBUTE = 'StoreLeaves'
const LEAVING_COUNT_MAX = 64
const FIND_MS = 2_000

/** Finds the draining nodes that still have objects. */
export async function findDrainingStores({ nodes }: Pick<DataHost, 'nodes'>): Promise<ReadonlySet<PeerId>> {
  const query = { where: DRAINING_ATTRIBUTE, count: LEAVING_COUNT_MAX }
  const { candidates } = await nodes.find(query, { timeoutMs: FIND_MS })
  return new Set(candidates.map(({ id }) => id))
}

/** Returns those of the given nodes that are draining, even if they have no objects left. */
export async function filterDraining(
  { nodes }: Pick<DataHost, 'nodes'>,
  among: ReadonlySet<PeerId>,
): Promise<PeerId[]> {
  const query = { where: `${DRAINING_ATTRIBUTE} =!= undefined`, count: among.size }
  const { candidates } = await nodes.find(query, { timeoutMs: FIND_MS, among })
  return candidates.map(({ id }) => id)
}
