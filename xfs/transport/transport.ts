import type { Hono } from 'hono'
import type { Host, RouteBindings } from '../../overlay/contract/index.ts'
import { GridObjects, LocalObjects, type CheckCapability, type Objects, type ObjectStore } from '../protocol/index.ts'
import { objectHash } from '../store/index.ts'
import { Channels } from './channels.ts'
import { Listener } from './listener.ts'
import { PeerRoutes } from './peer-routes.ts'
import { objectRoutes } from './routes.ts'
import { createRequestSender } from './request-sender.ts'

export interface TransportDependencies {
  readonly host: Pick<Host, 'self' | 'runtime' | 'peerFetch' | 'nodes'>
  readonly store: ObjectStore
  readonly check: CheckCapability
}

export interface Transport {
  readonly objects: Objects
  /** The object routes. They must be mounted at the plugin's root, `/xfs`. */
  readonly routes: Hono<RouteBindings>
  close(): Promise<void>
}

/** Starts exchanging objects with other nodes. `port` is the listener's port; 0 selects any free one. */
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
    async close() {
      channels.close()
      await listener.close()
    },
  }
}
