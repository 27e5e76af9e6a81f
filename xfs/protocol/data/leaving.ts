import type { PeerId } from '../../../overlay/index.ts'
import type { DataHost } from './data-host.ts'

/** What a node says that is to keep no objects: true while it has some, which are to go elsewhere before it does. */
export const LEAVING_ATTRIBUTE = 'StoreLeaves'
const LEAVING_COUNT_MAX = 64
const FIND_MS = 2_000

/** Whether a node is to keep nothing, be it that it has no objects any more. */
export function isLeaving({ nodes }: Pick<DataHost, 'nodes'>, id: PeerId): boolean {
  return nodes.get(id)?.attributes[LEAVING_ATTRIBUTE] !== undefined
}

/** Nodes that are to be emptied. */
export async function leavingStores({ nodes }: Pick<DataHost, 'nodes'>): Promise<ReadonlySet<PeerId>> {
  const query = { where: LEAVING_ATTRIBUTE, count: LEAVING_COUNT_MAX }
  const { candidates } = await nodes.find(query, { timeoutMs: FIND_MS })
  return new Set(candidates.map(({ id }) => id))
}
