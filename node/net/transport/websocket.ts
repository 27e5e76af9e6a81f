import { once } from 'node:events'
import { createServer, STATUS_CODES } from 'node:http'
import { isIP, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect } from 'node:tls'
import { createWebSocketStream, WebSocket, WebSocketServer } from 'ws'
import { MESSAGE_BYTES_MAX } from './duplex-connection.ts'

/** The payload is encrypted, so it does not compress. */
const OPTIONS = { perMessageDeflate: false, maxPayload: MESSAGE_BYTES_MAX } as const

/** Performs the client's TLS and WebSocket handshakes on a connected socket, and closes the socket if they fail. */
export async function openWebSocket(
  socket: Socket,
  { host, url }: { readonly host: string; readonly url: string },
  signal: AbortSignal,
): Promise<Duplex> {
  const carrier = url.startsWith('wss:')
    ? connect({ socket, host, ...(isIP(host) === 0 && { servername: host }) })
    : socket
  const webSocket = new WebSocket(url, { ...OPTIONS, createConnection: () => carrier }).on('error', () => {})
  webSocket.on('unexpected-response', (_request, { statusCode = 0 }) => {
    const advice = statusCode === 426 ? '; the reverse proxy must pass on the Upgrade and Connection headers' : ''
    webSocket.emit(
      'error',
      new Error(`the web server answered ${statusCode} ${STATUS_CODES[statusCode] ?? ''}${advice}`),
    )
  })
  try {
    await once(webSocket, 'open', { signal })
    return streamOf(webSocket)
  } catch (thrown) {
    webSocket.terminate()
    socket.destroy()
    throw thrown
  }
}

/**
 * Answers the HTTP request on a socket, and returns the stream if it opens a WebSocket. Any path will do, since a
 * reverse proxy may or may not strip its prefix.
 */
export function acceptWebSocket(socket: Socket): Promise<Duplex | undefined> {
  const { promise, resolve } = Promise.withResolvers<Duplex | undefined>()
  if (socket.destroyed) return Promise.resolve(undefined)
  socket.once('close', () => resolve(undefined))
  const upgrades = new WebSocketServer({ ...OPTIONS, noServer: true, clientTracking: false })
  createServer((_request, response) =>
    response
      .writeHead(426, { upgrade: 'websocket', connection: 'close', 'content-type': 'text/plain' })
      .end('This port connects roost nodes to each other. For the web console, run `roost ui`.\n'),
  )
    .on('upgrade', (request, _socket, head) => {
      // Only browsers send an origin. A web page must not reach a port behind the user's firewall.
      if (request.headers.origin !== undefined) socket.end('HTTP/1.1 403 Forbidden\r\n\r\n', () => socket.destroy())
      else upgrades.handleUpgrade(request, socket, head, (webSocket) => resolve(streamOf(webSocket)))
    })
    .emit('connection', socket)
  socket.resume()
  return promise
}

function streamOf(webSocket: WebSocket): Duplex {
  return createWebSocketStream(webSocket, { highWaterMark: MESSAGE_BYTES_MAX }).on('error', () => {})
}
