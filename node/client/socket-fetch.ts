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
  /** Ends the requests that are under way, which then fail with `CANCELLED`; not those that bring a signal of their own. */
  readonly signal: AbortSignal
  /** What to do where no daemon answers. */
  readonly unreachableHint: string
}

/** Bytes of an error's body that are read; what is longer is cut and will not parse. */
const ERROR_BODY_CHARS_MAX = 262_144

/**
 * HTTP over a daemon's Unix socket, whatever the host in the URL. `node:http` and not undici: it is part of Node and there
 * in half the time. A failed status is thrown as the error that it carries; no daemon is `DAEMON_UNREACHABLE`; a connection
 * that breaks is `CONNECTION_LOST`, in the middle of a body too. Each request has a connection of its own, so that it is certain whether a
 * daemon was there, unless it says `connection: keep-alive`.
 */
export function socketFetch(socketPath: string, options: SocketFetchOptions): Fetch {
  return async (input, init) => {
    // Who brings a signal may have something to ask after ctrl-c: that a job be cancelled.
    const signal = init?.signal ?? options.signal
    const incoming = await send(socketPath, outgoingOf(input, init), { ...options, signal })
    const response = new SocketResponse(incoming, (cause) =>
      signal.aborted ? new RoostError('CANCELLED', 'interrupted', { cause }) : connectionLost(cause),
    )
    if (response.ok) return response
    throw await errorOf(response)
  }
}

interface Outgoing {
  readonly url: URL
  readonly method: string
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string>>
  /** What is whole goes out with its length; the rest as it is read. */
  readonly body: string | Uint8Array | ReadableStream<Uint8Array> | null
}

/** The web's `Request` knows every kind of body and headers. The plain kinds do without it, for the reason that `SocketResponse` does. */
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
  socketPath: string,
  { url, method, headers, body }: Outgoing,
  options: SocketFetchOptions,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const outgoing = httpRequest(
      {
        socketPath,
        // Of a name it is asked whether it is an IPv6 address, by an expression that takes milliseconds to compile.
        host: '127.0.0.1',
        ...(headers['connection'] === 'keep-alive'
          ? { agent: keepingAgent() }
          : { createConnection: () => connectTo(socketPath) }),
        path: url.pathname + url.search,
        method,
        headers,
        signal: options.signal,
      },
      resolve,
    )
    const fail = (cause: Error): void => reject(connectionError(cause, socketPath, options))
    outgoing.on('error', fail)
    if (typeof body === 'string' || body instanceof Uint8Array) outgoing.end(body)
    else if (body) sendBody(body, outgoing).catch(fail)
    else outgoing.end()
  })
}

/** All connections read to this one place, from which HTTP's parser copies what it keeps: a buffer for each 64 KiB is half of what a download costs. */
const READ = Buffer.allocUnsafeSlow(1_048_576)

function connectTo(path: string): Socket {
  const callback = (bytesCount: number): boolean => socket.emit('data', READ.subarray(0, bytesCount))
  const socket = connect({ path, onread: { buffer: READ, callback } })
  return socket
}

let keeping: Agent | undefined

/** Connections are given up long before the daemon would. */
function keepingAgent(): Agent {
  return (keeping ??= Object.assign(new Agent({ keepAlive: true, timeout: 200 }), {
    createConnection: ({ socketPath }: ClientRequestArgs) => connectTo(socketPath!),
  }))
}

/**
 * Writes a body as fast as it is taken, and reads no more of it when the connection goes. It is not cancelled: undici's stream of a form,
 * which holds nothing but memory, then throws where nobody can catch it.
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

function connectionError(cause: Error, socketPath: string, options: SocketFetchOptions): RoostError {
  if (options.signal.aborted) return new RoostError('CANCELLED', 'interrupted', { cause })
  const code = (cause as NodeJS.ErrnoException).code
  const hint = options.unreachableHint
  if (code === 'ENOENT' || code === 'ECONNREFUSED' || code === 'ENOTDIR')
    return new RoostError('DAEMON_UNREACHABLE', 'no daemon runs here', { cause, hint, data: { socketPath } })
  if (code === 'EACCES')
    return new RoostError('DAEMON_UNREACHABLE', `the daemon's socket ${socketPath} belongs to another user`, {
      cause,
      hint: 'run the command as that user, or a daemon of your own: `roost up`',
    })
  return connectionLost(cause)
}

function connectionLost(cause: unknown): RoostError {
  return new RoostError('CONNECTION_LOST', 'the daemon ended or broke the connection before its answer was complete', {
    cause,
    certain: false,
    hint: '`roost status` shows whether it still runs',
  })
}

async function errorOf(response: Response): Promise<RoostError> {
  const text = (await response.text()).slice(0, ERROR_BODY_CHARS_MAX)
  try {
    const { error } = JSON.parse(text) as { error?: unknown }
    if (error) return errorFromRecord(error)
  } catch {
    // Not ours: said below.
  }
  return new RoostError('INTERNAL', `the daemon answered ${response.status} without saying why`, { certain: false })
}
