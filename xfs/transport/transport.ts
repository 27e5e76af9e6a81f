import type { Hono } from 'hono'
import type { Host, RouteBindings } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import {
  GridObjects,
  LocalObjects,
  nodeName,
  type AskObjects,
  type CheckCapability,
  type DataHost,
  type Objects,
  type ObjectStore,
  type Reclaimer,
} from '../protocol/index.ts'
import { objectHash } from '../store/index.ts'
import { Channels } from './channels.ts'
import { Listener } from './listener.ts'
import { REQUEST_MS } from './parameters.ts'
import { PeerRoutes } from './peer-routes.ts'
import { objectRoutes } from './routes.ts'

export interface TransportDependencies {
  readonly host: Pick<Host, 'self' | 'runtime' | 'peerFetch' | 'direct' | 'nodes' | 'links'>
  readonly store: ObjectStore
  readonly check: CheckCapability
  readonly reclaimer?: Reclaimer
}

export interface Transport {
  readonly objects: Objects
  /** The object routes. They must be mounted at the plugin's root, `/xfs`. */
  readonly routes: Hono<RouteBindings>
  close(): Promise<void>
}

/** Starts exchanging objects with other nodes. */
export function startTransport(dependencies: TransportDependencies): Transport {
  const { host } = dependencies
  const routes = new PeerRoutes(host)
  const channels = new Channels(host)
  const ask = createRequestSender({ host, channels, routes })
  const objectHost = { self: host.self, runtime: host.runtime, hash: objectHash }
  const own = new LocalObjects({ ...dependencies, host: objectHost, ask })
  const listener = new Listener({ host, own })
  return {
    objects: new GridObjects({ host: objectHost, own, ask }),
    routes: objectRoutes({ self: host.self, own }),
    async close() {
      channels.close()
      listener.close()
    },
  }
}

interface RequestSenderDependencies {
  readonly host: Pick<DataHost, 'nodes'>
  readonly channels: Channels
  readonly routes: PeerRoutes
}

/** Returns a function that sends object requests over a direct connection if possible, and otherwise over libp2p. */
function createRequestSender({ host, channels, routes }: RequestSenderDependencies): AskObjects {
  return async (store, request, body, { timeoutMs = REQUEST_MS, signal: outer }) => {
    // `AbortSignal.timeout` would keep the signal and its listeners alive for the full timeout.
    const ending = new AbortController()
    const { signal } = ending
    const end = (): void => ending.abort()
    const late = setTimeout(end, timeoutMs)
    if (outer?.aborted) end()
    else outer?.addEventListener('abort', end)
    try {
      return (await channels.ask(store, request, body, signal)) ?? (await routes.ask(store, request, body, signal))
    } catch (thrown) {
      const options = { cause: thrown, certain: false }
      if (outer?.aborted)
        throw new RoostError('CANCELLED', `the request to ${nodeName(host, store)} was cancelled`, options)
      if (signal.aborted)
        throw new RoostError('CALL_TIMEOUT', `${nodeName(host, store)} did not answer within ${timeoutMs} ms`, options)
      if (thrown instanceof RoostError) throw thrown
      throw new RoostError(
        'CONNECTION_LOST',
        `lost the connection to ${nodeName(host, store)} before it answered`,
        options,
      )
    } finally {
      clearTimeout(late)
      outer?.removeEventListener('abort', end)
    }
  }
}
