import { z } from 'zod'
import { boundedJson } from '../../lib/http/index.ts'
import type { AskLimits, NodeInfo, WholeGrid } from '../../overlay/contract/index.ts'
import { CensusTaker, FAN_OUT_DEFAULT, fanOut, resolveNode, RoostError } from '../../overlay/index.ts'
import type { CensusPorts, Discovery, PeerId } from '../../overlay/index.ts'
import { gatewayViewSchema } from '../api/index.ts'
import type { ClientDiscovery } from '../gateway/index.ts'
import type { Network } from '../net/index.ts'
import type { Vo } from '../vo/index.ts'

const ASK_MS = 3_000
const SWEEP_MS = 10_000
/** The timeout for a gateway's census. */
const GATEWAY_MS = 30_000
const LIST_BYTES_MAX = 64 * 1024 ** 2

interface Parts {
  readonly discovery: Discovery
  readonly client: ClientDiscovery | undefined
  readonly network: Network
  readonly vo: Vo
  readonly fanOut: number | undefined
}

/** Connects the census to the real network. A client cannot sweep the cells, so it starts from its gateway's census. */
export function connectWholeGrid({ discovery, client, network, vo, fanOut: limit }: Parts): WholeGrid {
  const { runtime } = network
  const fetchNodes = async (peer: PeerId, scope: 'cell' | 'grid', signal: AbortSignal): Promise<NodeInfo[]> => {
    const response = await network.peerFetch(peer)(`http://peer/nodes?scope=${scope}`, { signal })
    const { nodes } = z
      .object({ nodes: gatewayViewSchema.shape.nodes })
      .parse(await boundedJson(response, LIST_BYTES_MAX))
    return nodes.map((node) => ({ ...node, sinceMs: runtime.nowMs - node.sinceMs }))
  }
  return createWholeGrid({
    runtime,
    fanOut: limit,
    nodes: client ? { list: () => client.list(), hasSeveralCells: () => client.isListPartial } : discovery,
    enrolled: () => vo.members.nodes(),
    fetchCell: (peer) => withDeadline((signal) => fetchNodes(peer, 'cell', signal)),
    async sweep() {
      if (discovery.sweep) return discovery.sweep(SWEEP_MS)
      const nodes = await client
        ?.gateway()
        .then((gateway) => fetchNodes(gateway, 'grid', AbortSignal.timeout(GATEWAY_MS)))
        .catch(() => undefined)
      const live = nodes?.filter(({ state }) => state === 'alive') ?? []
      for (const { id, addresses } of live) network.know(id, addresses)
      return { nodes: live, isComplete: nodes !== undefined }
    },
  })
}

/** Adds real timers and signals to the census and the fan-out. */
export function createWholeGrid(ports: CensusPorts): WholeGrid {
  const taker = new CensusTaker(ports)
  return {
    fanOut: ports.fanOut ?? FAN_OUT_DEFAULT,
    census: () => taker.take(),
    known: () => taker.latest().nodes,
    // Names need not be unique, so only an id can be settled without the other cells.
    resolve: async (text) =>
      ports.nodes.list().find(({ id }) => id === text) ?? resolveNode(text, (await taker.take()).nodes),
    ask: (nodes, request, limits) =>
      fanOut(nodes, (node) => withDeadline((signal) => request(node, signal), limits), ports.fanOut),
  }
}

/** Rejects in time even if `request` ignores its signal. After a success the signal stays live, for a streamed body. */
async function withDeadline<Value>(
  request: (signal: AbortSignal) => Promise<Value>,
  { timeoutMs = ASK_MS, signal }: AskLimits = {},
): Promise<Value> {
  if (signal?.aborted) throw new RoostError('CANCELLED', 'the request ended before it was asked')
  const failed = new AbortController()
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(() => late.reject(new RoostError('CALL_TIMEOUT', 'it did not answer in time')), timeoutMs)
  try {
    return await Promise.race([
      request(signal ? AbortSignal.any([signal, failed.signal]) : failed.signal),
      late.promise,
    ])
  } catch (error) {
    failed.abort()
    throw error
  } finally {
    clearTimeout(timer)
  }
}
