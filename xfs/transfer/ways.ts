import { RoostError } from '../../overlay/index.ts'
import type { AskObjects } from '../protocol/index.ts'
import type { Channels } from './channels.ts'
import type { PeerRoutes } from './peer-routes.ts'
import { REQUEST_MS } from './terms.ts'

export interface WaysDependencies {
  readonly channels: Channels
  readonly routes: PeerRoutes
}

/** Asks other nodes over a connection for objects where there can be one, else among all that nodes say to each other. */
export function askOver({ channels, routes }: WaysDependencies): AskObjects {
  return async (store, request, body, { timeoutMs = REQUEST_MS, signal: outer }) => {
    // Not `AbortSignal.timeout`: it would stay, with all that hangs on it, for as long as the request might have taken.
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
      if (outer?.aborted) throw new RoostError('CANCELLED', `the request to ${store} was given up`, options)
      if (signal.aborted) throw new RoostError('CALL_TIMEOUT', `${store} took more than ${timeoutMs} ms`, options)
      if (thrown instanceof RoostError) throw thrown
      throw new RoostError('CONNECTION_LOST', `the connection with ${store} broke before the answer`, options)
    } finally {
      clearTimeout(late)
      outer?.removeEventListener('abort', end)
    }
  }
}
