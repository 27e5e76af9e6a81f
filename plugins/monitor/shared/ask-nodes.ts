import { boundedJson } from '../../../lib/http/index.ts'
import type { Host, NodeInfo, Answers, AskLimits } from '../../../overlay/contract/index.ts'
import { errorFromRecord, RoostError } from '../../../overlay/index.ts'

const ERROR_BYTES_MAX = 65_536

export type Reach = Pick<Host, 'self' | 'peerFetch' | 'grid'> & { readonly nodes: Pick<Host['nodes'], 'list'> }

export interface Question<Value> extends AskLimits {
  /** The route with its query string, such as `/monitor/metrics/local?name=cpu`. */
  readonly path: string | ((node: NodeInfo) => string)
  readonly nodes: readonly NodeInfo[]
  /** Reads a successful response. It is untrusted, so bound and validate it. */
  read(response: Response, node: NodeInfo): Promise<Value>
}

/** Fetches a route from many nodes; see `WholeGrid.ask`. */
export function askNodes<Value>(
  host: Reach,
  { nodes, path, read, ...limits }: Question<Value>,
): Promise<Answers<Value>> {
  const request = async (node: NodeInfo, signal: AbortSignal): Promise<Value> =>
    read(await askNode(host, node, typeof path === 'string' ? path : path(node), { signal }), node)
  return host.grid.ask(nodes, request, limits)
}

/** Sends a request to one node. Throws the remote error if the response is not successful. */
export async function askNode(
  host: Pick<Reach, 'peerFetch'>,
  node: Pick<NodeInfo, 'id' | 'name'>,
  path: string,
  init: RequestInit = {},
): Promise<Response> {
  const response = await host
    .peerFetch(node.id)(`http://peer${path}`, init)
    .catch((cause: unknown) => {
      if (cause instanceof RoostError) throw cause
      throw new RoostError('PEER_UNREACHABLE', `node ${node.name || node.id} cannot be reached`, { cause })
    })
  if (response.ok) return response
  const body = (await boundedJson(response, ERROR_BYTES_MAX).catch(() => null)) as { error?: unknown } | null
  throw errorFromRecord(body?.error)
}
