import { RoostError } from '../../overlay/index.ts'
import { nodeName, type AskObjects, type DataHost } from '../protocol/index.ts'
import type { Channels } from './channels.ts'
import type { PeerRoutes } from './peer-routes.ts'
import { REQUEST_MS } from './parameters.ts'

export interface RequestSenderDependencies {
  readonly host: Pick<DataHost, 'nodes'>
  readonly channels: Channels
  readonly routes: PeerRoutes
}

/** Returns a function that sends object requests over a direct connection if possible, and otherwise over libp2p. */
export function createRequestSender({ host, channels, routes }: RequestSenderDependencies): AskObjects {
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
