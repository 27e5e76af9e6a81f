import { randomBytes } from 'node:crypto'
import type { Server } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Fetch } from '../../../overlay/contract/index.ts'
import type { BuiltInPlugins } from '../../host/index.ts'
import {
  bearerCaller,
  listenOnLoopback,
  listenOnSocket,
  nodeListener,
  PLAIN_PREFIX,
  routeNotFound,
  stderrLog as log,
  withPlainApi,
  type NodeListener,
  type Surface,
} from '../index.ts'
import type { MemberConnection } from './member-context.ts'
import { PlainApi } from './plain-api.ts'

/** How often the process checks whether it is still needed, and so how long it may outlast `roost leave`. */
const CHECK_MS = 1_000
/** The headers that apply to one connection, or to this server's own authentication. */
const UNFORWARDED: ReadonlySet<string> = new Set(['authorization', 'connection', 'expect', 'host', 'keep-alive'])

/** Where a program reaches the plain API. */
export interface ApiEndpoint {
  readonly socket: string
  readonly url: string
  readonly token: string
}

export interface ProcessServerOptions {
  readonly plugins: BuiltInPlugins
  readonly socketPath: string
  readonly hasPort: boolean
  readonly signal: AbortSignal
  /** Returns the daemon for a request. Unlike `fetch`, `relay` returns error responses instead of throwing them. */
  connect(): Promise<MemberConnection & { readonly relay: Fetch }>
  isNeeded(): boolean
  onReady(): void
}

/**
 * Serves the plain API outside the daemon: for a guest, whose key a shared daemon must not have, or as a daemon's
 * `FileProcess`. `GET /endpoint` describes the listeners, and `DELETE /endpoint` makes this function return.
 */
export async function servePlainApi(options: ProcessServerOptions): Promise<void> {
  const { socketPath, connect } = options
  const api = await PlainApi.load(options.plugins, log)
  const token = randomBytes(32).toString('base64url')
  const stopping = new AbortController()
  const plain: Surface = async (request) => {
    const connection = await connect()
    return api.handle(request, { connection, forward: (signed) => forward(signed, connection.relay) })
  }
  const control: Surface = async ({ method, url }) => {
    const { pathname } = new URL(url)
    if (pathname !== '/endpoint') throw routeNotFound(method, pathname)
    if (method === 'DELETE') setImmediate(() => stopping.abort())
    return Response.json({ socket: socketPath, url: loopback && loopback.url + PLAIN_PREFIX, token })
  }
  const listener = (admit: Parameters<typeof nodeListener>[1]): NodeListener =>
    withPlainApi(nodeListener(control, admit, log), nodeListener(plain, admit, log))
  const loopback = options.hasPort ? await listenOnLoopback(0, listener(bearerCaller(token))) : undefined
  const servers: Server[] = loopback ? [loopback.server] : []
  try {
    const asOwner = listener(() => ({ via: 'socket' }))
    servers.push(await listenOnSocket(socketPath, asOwner, { allowSlowUploads: true }))
    options.onReady()
    const signal = AbortSignal.any([options.signal, stopping.signal])
    while (!signal.aborted && options.isNeeded()) await sleep(CHECK_MS, undefined, { signal }).catch(() => {})
  } finally {
    for (const server of servers) server.close().closeAllConnections()
  }
}

async function forward(request: Request, relay: Fetch): Promise<Response> {
  const { url, method, headers, signal } = request
  const hasBody = headers.has('content-length') || headers.has('transfer-encoding')
  const response = await relay(url, {
    method,
    headers: forwarded(headers),
    body: hasBody ? request.body : null,
    duplex: 'half',
    signal,
  })
  return new Response(response.body, { status: response.status, headers: forwarded(response.headers) })
}

function forwarded(headers: Headers): Record<string, string> {
  return Object.fromEntries([...headers].filter(([name]) => !UNFORWARDED.has(name)))
}
