import { getRequestListener } from '@hono/node-server'
import { Hono } from 'hono'
import { callerOf, type Network } from '../../node/net/index.ts'
import type { Host, NodeInfo, RouteBindings } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError, type PeerId } from '../../overlay/index.ts'
import { openStore, type ObjectStore } from '../../xfs/store/index.ts'
import { startTransport, type Transport, type TransportDependencies } from '../../xfs/transport/index.ts'
import { startNetwork } from './network.ts'

/** The only capability that an object node accepts. It allows every operation. */
export const CAPABILITY = new TextEncoder().encode('get and put')

/** A node reduced to its network layer, object store and transfer service. */
export interface ObjectNode {
  readonly network: Network
  readonly store: ObjectStore
  readonly transfer: Transport
  readonly host: TransportDependencies['host']
  /** Connects to another node. */
  meet(peer: PeerId, addresses: readonly string[]): Promise<void>
  stop(): Promise<void>
}

/** Without `hasDirect`, the node's transfers use the routes. */
export async function startObjectNode(
  directory: string,
  capacityBytes: number,
  { hasDirect = true } = {},
): Promise<ObjectNode> {
  const network = await startNetwork()
  const store = await openStore({ directory, capacityBytes })
  const host = {
    self: network.self,
    runtime: network.runtime,
    ...(hasDirect && { direct: network.directOf('xfs') }),
    peerFetch: (peer: PeerId) => network.peerFetch(peer),
    nodes: { get: (id: PeerId) => ({ id, addresses: [] }) as unknown as NodeInfo } as Host['nodes'],
  }
  const check = (capability: unknown): void => {
    if (Buffer.compare(capability as Uint8Array, CAPABILITY) !== 0)
      throw new RoostError('DENIED', 'not with this capability')
  }
  const transfer = startTransport({ host, store, check })
  const app = new Hono<RouteBindings>()
  app.onError((error) => Response.json({ error: asRoostError(error) }, { status: 500 }))
  app.route('/xfs', transfer.routes)
  network.serveHttp((request, response) => {
    const caller = { via: 'peer', peer: callerOf(request) } as const
    const answer = getRequestListener((given) => app.fetch(given, { caller }), { overrideGlobalObjects: false })
    void answer(request, response)
  })
  return {
    network,
    store,
    transfer,
    host,
    async meet(peer, addresses) {
      network.know(peer, addresses)
      await network.connect(peer)
    },
    async stop() {
      await transfer.close()
      await store.close()
      await network.stop()
    },
  }
}
