import { once } from 'node:events'
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net'
import type { Duplex } from 'node:stream'
import { staggered } from '../../../lib/common/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import type { ConnectionPath, Endpoint, ProxySettings } from '../base/index.ts'
import type { UrlPolicy } from './url-policy.ts'

/** The timeout for the TCP handshake. */
export const CONNECT_MS = 5_000
/** How long a TCP address is tried directly before the proxy is tried as well. */
const DIRECT_HEAD_START_MS = 1_000
const LOOPBACK = /^(127\.|::1$|localhost$)/

export interface OpenedStream {
  readonly stream: Duplex
  readonly path: ConnectionPath
  /** The node that forwards the stream, if any. */
  readonly forwarder?: PeerId
}

/**
 * Opens a byte stream to a peer. A WebSocket goes through the proxy, as it would in a browser. TCP uses the proxy only
 * as a fallback, because many daemons have `https_proxy` for downloads and reach their peers directly.
 */
export async function openEndpoint(
  endpoint: Endpoint,
  { proxy, urls }: { readonly proxy: ProxySettings | undefined; readonly urls: UrlPolicy },
  signal: AbortSignal,
): Promise<OpenedStream> {
  const { host, port, url } = endpoint
  const refusal = url && urls.refusal(url)
  if (refusal) throw refusal
  const direct = (): Promise<Socket> =>
    connectTcp({ host, port, ...(url && { lookup: urls.resolverFor(url) }) }, signal)
  const proxied =
    proxy && !LOOPBACK.test(host) ? (await import('./proxy.ts')).proxyConnector(endpoint, proxy, signal) : undefined
  if (url !== undefined) {
    const { openWebSocket } = await import('./websocket.ts')
    const stream = await openWebSocket(await (proxied ?? direct)(), { host, url }, signal)
    return { stream, path: proxied ? 'proxy' : 'websocket' }
  }
  if (proxied === undefined) return { stream: await direct(), path: 'tcp' }
  return staggered<OpenedStream>(
    [async () => ({ stream: await direct(), path: 'tcp' }), async () => ({ stream: await proxied(), path: 'proxy' })],
    DIRECT_HEAD_START_MS,
    ({ stream }) => stream.destroy(),
  )
}

/** Opens a TCP connection. `signal` cancels only the handshake. */
export async function connectTcp(options: TcpNetConnectOpts, signal: AbortSignal): Promise<Socket> {
  signal.throwIfAborted()
  const socket = connect({ ...options, noDelay: true, keepAlive: true }).on('error', () => {})
  const late = setTimeout(() => socket.destroy(new Error('timed out')), CONNECT_MS)
  try {
    await once(socket, 'connect', { signal })
    return socket
  } catch (thrown) {
    socket.destroy()
    throw thrown
  } finally {
    clearTimeout(late)
  }
}
