import type { Hono } from 'hono'
import type { Host, PluginCheck, RouteBindings } from '../../overlay/contract/index.ts'
import {
  GridObjects,
  LocalObjects,
  type CheckCapability,
  type Objects,
  type ObjectStore,
  type Reclaimer,
} from '../protocol/index.ts'
import { objectHash } from '../store/index.ts'
import { Channels } from './channels.ts'
import { Listener } from './listener.ts'
import { PeerRoutes } from './peer-routes.ts'
import { objectRoutes } from './routes.ts'
import { createRequestSender } from './request-sender.ts'

export interface TransportDependencies {
  readonly host: Pick<Host, 'self' | 'runtime' | 'peerFetch' | 'peerPort' | 'nodes'>
  readonly store: ObjectStore
  readonly check: CheckCapability
  readonly reclaimer?: Reclaimer
}

export interface Transport {
  readonly objects: Objects
  /** The object routes. They must be mounted at the plugin's root, `/xfs`. */
  readonly routes: Hono<RouteBindings>
  checkPaths(): Promise<PluginCheck[]>
  close(): Promise<void>
}

/** Starts exchanging objects with other nodes. `port` is a port to listen on besides the peer port, or 0. */
export function startTransport(dependencies: TransportDependencies, { port = 0 } = {}): Transport {
  const { host } = dependencies
  const own = new LocalObjects(dependencies)
  const listener = new Listener({ host, own }, { port })
  const routes = new PeerRoutes(host)
  const channels = new Channels({ host, askInvitation: (peer, signal) => routes.invitation(peer, signal) })
  return {
    objects: new GridObjects({
      host: { self: host.self, runtime: host.runtime, hash: objectHash },
      own,
      ask: createRequestSender({ host, channels, routes }),
    }),
    routes: objectRoutes({ self: host.self, own, listener }),
    checkPaths: async () => (await import('./path-check.ts')).checkPaths(host, routes),
    async close() {
      channels.close()
      await listener.close()
    },
  }
}
