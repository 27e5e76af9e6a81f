import {
  Agent,
  request as httpRequest,
  type ClientRequest,
  type ClientRequestArgs,
  type IncomingMessage,
} from 'node:http'
import { connect, type Socket } from 'node:net'
import type { Fetch } from '../../overlay/contract/index.ts'
import { disposerOf, errorFromRecord, RoostError } from '../../overlay/index.ts'
import { SocketResponse } from './socket-response.ts'

export interface SocketFetchOptions {
  /** Aborts requests in flight with `CANCELLED`, except those that have their own signal. */
  readonly signal: AbortSignal
  /** The hint to show if the daemon is not running. */
  readonly unreachableHint: string
  /** Returns error responses instead of throwing them, for a proxy. */
  readonly returnsErrors?: boolean
  /** Returns headers to add to a request. */
  readonly headersFor?: (method: string) => Readonly<Record<string, string>>
}

/** The maximum number of characters of an error body that are parsed. A longer body is reported as `INTERNAL`. */
const ERROR_BODY_CHARS_MAX = 262_144

/**
 * Returns a `fetch` that uses a daemon's socket or port and ignores the URL's host. It uses `node:http`, which loads in
 * half the time of undici. An error response is thrown as the error that it contains, a missing daemon as
 * `DAEMON_UNREACHABLE`, and a broken connection as `CONNECTION_LOST`, even in the middle of a body. Unless it sets
 * `connection: keep-alive`, each request opens a new connection, which shows for certain whether it reached a daemon.
 */
export function socketFetch(address: string | TcpAddress, options: SocketFetchOptions): Fetch {
  return async (input, init) => {
    // A request with its own signal can be sent after Ctrl-C, for example to cancel a job.
    const signal = init?.signal ?? options.signal
    const incoming = await send(address, outgoingOf(input, init), { ...options, signal })
    const response = new SocketResponse(incoming, (cause) =>
      signal.aborted ? new RoostError('CANCELLED', 'interrupted', { cause }) : connectionLost(cause),
    )
    if (response.ok || options.returnsErrors) return response
    throw await errorOf(response)
  }
}

interface TcpAddress {
  readonly host: string
  readonly port: number
}

interface Outgoing {
  readonly url: URL
  readonly method: string
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string>>
  /** Strings and bytes are sent with a content length; a stream is sent in chunks. */
  readonly body: string | Uint8Array | ReadableStream<Uint8Array> | null
}

/** Normalises fetch arguments. Simple requests avoid the `Request` class, because using it loads undici. */
function outgoingOf(input: Parameters<Fetch>[0], init: RequestInit = {}): Outgoing {
  const { method = 'GET', headers = {}, body = null } = init
  const target = typeof input === 'string' ? new URL(input, 'http://roost') : input
  if (target instanceof URL && !(Symbol.iterator in headers) && (body === null || body instanceof Uint8Array)) {
    const lowered = Object.entries(headers).map(([name, value]) => [name.toLowerCase(), String(value)])
    return { url: target, method, headers: Object.fromEntries(lowered), body }
  }
  const request = new Request(target, init)
  return {
    url: new URL(request.url),
    method: request.method,
    headers: Object.fromEntries(request.headers),
    body: typeof body === 'string' || body instanceof Uint8Array ? body : request.body,
  }
}

function send(
  address: string | TcpAddress,
  { url, method, headers, body }: Outgoing,
  options: SocketFetchOptions,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const outgoing = httpRequest(
      {
        ...connectionOptions(address, headers['connection'] === 'keep-alive'),
        path: url.pathname + url.search,
        method,
        headers: { ...options.headersFor?.(method), ...headers },
        signal: options.signal,
      },
      resolve,
    )
    const fail = (cause: Error): void => reject(connectionError(cause, address, options))
    outgoing.on('error', fail)
    if (typeof body === 'string' || body instanceof Uint8Array) outgoing.end(body)
    else if (body) sendBody(body, outgoing).catch((cause: Error) => outgoing.destroy(cause))
    else outgoing.end()
  })
}

function connectionOptions(address: string | TcpAddress, isKeptAlive: boolean): ClientRequestArgs {
  if (typeof address !== 'string') return { ...address, agent: false }
  return {
    socketPath: address,
    // Node.js tests a host name against an IPv6 regular expression that takes milliseconds to compile.
    host: '127.0.0.1',
    ...(isKeptAlive ? { agent: keepAliveAgent() } : { createConnection: () => connectTo(address) }),
  }
}

/**
 * A read buffer shared by all connections; the HTTP parser copies what it needs. Allocating a buffer per 64 KiB would
 * double the cost of a download.
 */
const READ_BUFFER = Buffer.allocUnsafeSlow(1_048_576)

function connectTo(path: string): Socket {
  const callback = (bytesCount: number): boolean => socket.emit('data', READ_BUFFER.subarray(0, bytesCount))
  const socket = connect({ path, onread: { buffer: READ_BUFFER, callback } })
  return socket
}

let sharedAgent: Agent | undefined

/** Returns the keep-alive agent, which closes idle connections well before the daemon would. */
function keepAliveAgent(): Agent {
  return (sharedAgent ??= Object.assign(new Agent({ keepAlive: true, timeout: 200 }), {
    createConnection: ({ socketPath }: ClientRequestArgs) => connectTo(socketPath!),
  }))
}

/**
 * Streams a request body with backpressure, and stops if the connection closes. The stream is not cancelled, because
 * undici's form stream would then throw an uncatchable error. It only holds memory.
 */
async function sendBody(body: ReadableStream<Uint8Array>, outgoing: ClientRequest): Promise<void> {
  const reader = body.getReader()
  const gone = new Promise<void>((resolve) => outgoing.once('close', resolve))
  for (;;) {
    const { done, value } = await reader.read()
    if (done) break
    if (outgoing.destroyed) return
    if (outgoing.write(value, disposerOf(value))) continue
    await Promise.race([gone, new Promise<void>((resolve) => outgoing.once('drain', resolve))])
  }
  outgoing.end()
}

function connectionError(cause: Error, address: string | TcpAddress, options: SocketFetchOptions): RoostError {
  if (options.signal.aborted) return new RoostError('CANCELLED', 'interrupted', { cause })
  const code = (cause as NodeJS.ErrnoException).code
  const hint = options.unreachableHint
  const socketPath = typeof address === 'string' ? address : `${address.host}:${address.port}`
  if (code === 'ENOENT' || code === 'ECONNREFUSED' || code === 'ENOTDIR')
    return new RoostError('DAEMON_UNREACHABLE', 'the daemon is not running', { cause, hint, data: { socketPath } })
  if (code === 'EACCES')
    return new RoostError('DAEMON_UNREACHABLE', `the daemon's socket ${socketPath} belongs to another user`, {
      cause,
      hint: 'run the command as that user, or start your own daemon with `roost up`',
    })
  return connectionLost(cause)
}

function connectionLost(cause: unknown): RoostError {
  return new RoostError('CONNECTION_LOST', 'the connection to the daemon closed before the response was complete', {
    cause,
    certain: false,
    hint: 'check that it is running with `roost status`',
  })
}

async function errorOf(response: Response): Promise<RoostError> {
  const text = (await response.text()).slice(0, ERROR_BODY_CHARS_MAX)
  try {
    const { error } = JSON.parse(text) as { error?: unknown }
    if (error) return errorFromRecord(error)
  } catch {
    // The body is not a roost error record.
  }
  // Node.js answers this itself, also if the daemon was paused while the request arrived.
  if (response.status === 408)
    return new RoostError('TIMEOUT', 'the daemon did not receive the whole request in time', {
      certain: false,
      hint: 'try again',
    })
  return new RoostError('INTERNAL', `the daemon returned HTTP ${response.status} without an error record`, {
    certain: false,
    data: { httpStatus: response.status },
  })
}
