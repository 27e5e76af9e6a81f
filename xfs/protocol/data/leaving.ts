import type { PeerId } from '../../../overlay/index.ts'
import type { DataHost } from './data-host.ts'

/** What a node says that is to keep no objects: true while it has some, which are to go elsewhere before it does. */
export const LEAVING_ATTRIBUTE = 'StoreLeaves'
const LEAVING_COUNT_MAX = 64
const FIND_MS = 2_000

/** Nodes that are to be emptied. */
export async function leavingStores({ nodes }: Pick<DataHost, 'nodes'>): Promise<ReadonlySet<PeerId>> {
  const query = { where: LEAVING_ATTRIBUTE, count: LEAVING_COUNT_MAX }
  const { candidates } = await nodes.find(query, { timeoutMs: FIND_MS })
  return new Set(candidates.map(({ id }) => id))
}

/** Those of some nodes that are to keep nothing, be it that they have no objects any more. */
export async function leavingAmong({ nodes }: Pick<DataHost, 'nodes'>, among: ReadonlySet<PeerId>): Promise<PeerId[]> {
  const query = { where: `${LEAVING_ATTRIBUTE} =!= undefined`, count: among.size }
  const { candidates } = await nodes.find(query, { timeoutMs: FIND_MS, among })
  return candidates.map(({ id }) => id)
}
