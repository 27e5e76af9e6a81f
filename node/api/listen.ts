import { timingSafeEqual } from 'node:crypto'
import { chmodSync, lstatSync, rmSync } from 'node:fs'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { getRequestListener } from '@hono/node-server'
import type { Caller, Log } from '../../overlay/contract/index.ts'
import { RoostError, TOKEN_PREFIX } from '../../overlay/index.ts'
import { chunksOf, DisposingResponse } from '../../lib/http/index.ts'
import { errorResponse } from './error-response.ts'
import type { Surface } from './surface.ts'
import type { ApiTokens } from './tokens.ts'

export type NodeListener = (request: IncomingMessage, response: ServerResponse) => void
/** Authenticates a request, or throws. */
export type Admit = (request: IncomingMessage, response: ServerResponse) => Caller

/** Adapts the API to a `node:http` listener. */
export function nodeListener(surface: Surface, admit: Admit, log: Log): NodeListener {
  const listener = getRequestListener(async (request, { incoming, outgoing }) => {
    try {
      const caller = admit(incoming as IncomingMessage, outgoing as ServerResponse)
      return await surface(request, caller, chunksOf(incoming as IncomingMessage))
    } catch (error) {
      return errorResponse(error, log)
    }
  })
  return (request, response) => {
    // A client that disconnects mid-response is not an error for the daemon.
    response.on('error', () => {})
    listener(request, response).catch((error: unknown) => log.error({ error }, 'failed to complete a response'))
  }
}

/**
 * Listens on a Unix socket that only this user can open, replacing a stale socket. `allowSlowUploads` disables the
 * request timeout, for bodies such as large files.
 */
export async function listenOnSocket(
  path: string,
  listener: NodeListener,
  { allowSlowUploads = false }: { readonly allowSlowUploads?: boolean } = {},
): Promise<Server> {
  if (Buffer.byteLength(path) > SOCKET_PATH_BYTES_MAX)
    throw new RoostError('DIRECTORY_UNWRITABLE', `socket path is too long: ${path}`, {
      hint: `choose a data directory whose path is shorter than ${SOCKET_PATH_BYTES_MAX - 11} bytes`,
    })
  await clear(path)
  const server = createServer({ ...SERVER_OPTIONS, ...(allowSlowUploads && { requestTimeout: 0 }) }, listener)
  // Clients close idle connections first. The default of 5 s can race with one that the machine has held up.
  server.keepAliveTimeout = TIMEOUTS.requestTimeout
  // The umask protects the socket between bind and chmod. `listening` binds synchronously, so it can be restored
  // immediately.
  const umask = process.umask(0o177)
  const bound = listening(server, { path })
  process.umask(umask)
  await bound
  chmodSync(path, 0o600)
  return server
}

/** Removes whatever is at the socket's path, unless a process is listening on it. */
async function clear(path: string): Promise<void> {
  try {
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return
    if (!(await answers(path))) return rmSync(path, { force: true })
  } catch (cause) {
    throw listenError(cause as NodeJS.ErrnoException, { path })
  }
  throw new RoostError('DAEMON_RUNNING', `another daemon is listening on ${path}`)
}

/** Listens on loopback. Returns the server and its URL. */
export async function listenOnLoopback(port: number, listener: NodeListener): Promise<{ server: Server; url: string }> {
  const server = createServer(SERVER_OPTIONS, listener)
  server.maxConnections = LOOPBACK_CONNECTIONS_COUNT_MAX
  await listening(server, { host: '127.0.0.1', port })
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

/**
 * Stops listening, and closes open connections after a short grace period. A Unix socket needs none if `hasHadClients`
 * returns false.
 */
export async function closeServer(server: Server, hasHadClients = (): boolean => true): Promise<void> {
  // Unlink the socket first to stop new clients, then serve those that have already connected.
  const address = server.address()
  if (typeof address === 'string') {
    rmSync(address, { force: true })
    // The event loop polls between these two, and so accepts any client that is waiting.
    await setImmediate()
    await setImmediate()
    if (hasHadClients()) await new Promise((resolve) => setTimeout(resolve, BACKLOG_MS))
  }
  const closed = new Promise<void>((resolve) => server.close(() => resolve()))
  server.closeIdleConnections()
  const timer = setTimeout(() => server.closeAllConnections(), DRAIN_MS)
  await closed
  clearTimeout(timer)
}

/** Checks a bearer token (RFC 6750): `token`, which has no limits, in constant time, or else one of `scoped`. */
export function bearerCaller(token: string, scoped?: Pick<ApiTokens, 'admit'>): Admit {
  const expected = Buffer.from(`Bearer ${token}`)
  return ({ headers: { authorization = '' } }, response) => {
    const given = Buffer.from(authorization)
    if (given.length === expected.length && timingSafeEqual(given, expected)) return { via: 'loopback' }
    if (scoped && authorization.startsWith(`Bearer ${TOKEN_PREFIX}`))
      return { via: 'loopback', scopes: scoped.admit(authorization.slice('Bearer '.length), response) }
    throw new RoostError('DENIED', 'the bearer token is missing or wrong', {
      hint: `send \`Authorization: Bearer TOKEN\`, with a token from \`roost serve api ${scoped ? 'token create' : 'env'}\``,
    })
  }
}

async function listening(server: Server, where: { path: string } | { host: string; port: number }): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', (cause: NodeJS.ErrnoException) => reject(listenError(cause, where)))
    server.listen(where, resolve)
  })
}

function listenError(
  cause: NodeJS.ErrnoException,
  where: { path: string } | { host: string; port: number },
): RoostError {
  if ('port' in where && cause.code === 'EADDRINUSE')
    return new RoostError('PORT_TAKEN', `port ${where.port} on ${where.host} is already in use`, {
      cause,
      hint: 'set `api-port` to another port, or to 0 to pick a free one',
    })
  if ('path' in where)
    return new RoostError('DIRECTORY_UNWRITABLE', `cannot create socket ${where.path}: ${cause.message}`, {
      cause,
    })
  return new RoostError('ADDRESS_UNAVAILABLE', `cannot listen on ${where.host}: ${cause.message}`, { cause })
}

function answers(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path })
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}

/**
 * The maximum length of a Unix socket path. `sun_path` holds 108 bytes on Linux and 104 on macOS, including the
 * terminating NUL.
 */
const SOCKET_PATH_BYTES_MAX = 103

/**
 * The maximum number of connections to the loopback port, which any local user can open. Further ones are closed
 * immediately. The Unix socket is private and has no such limit.
 */
export const LOOPBACK_CONNECTIONS_COUNT_MAX = 1_024

/**
 * The timeouts for receiving a request's headers and the whole request. They disconnect silent and very slow clients.
 */
const TIMEOUTS = { headersTimeout: 10_000, requestTimeout: 60_000, connectionsCheckingInterval: 2_000 } as const
const SERVER_OPTIONS = { ...TIMEOUTS, ServerResponse: DisposingResponse } as const

/**
 * The time for backlogged connections to be accepted and to send their requests, even on a busy machine. A connection
 * that has sent nothing by then is closed as idle.
 */
const BACKLOG_MS = 400

/** How long in-flight requests may continue after the server closes. */
const DRAIN_MS = 1_000
