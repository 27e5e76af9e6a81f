import { createServer } from 'node:http'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import type { buildConnector, Pool } from 'undici'
import { RoostError } from '../../../overlay/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import type { Fetch } from '../../../overlay/contract/index.ts'
import type { Counters } from '../base/index.ts'
import { StreamSocket } from './stream-socket.ts'

/**
 * HTTP between nodes, using node:http and undici over libp2p streams, which move to direct connections if they carry
 * bulk data. The libp2p connection authenticates the caller.
 */
export const HTTP_PROTOCOL = '/roost/http/1'

/** The maximum number of HTTP streams per peer in each direction. Further requests queue at the client. */
export const SOCKETS_PER_PEER_MAX = 64
/** The maximum number of per-peer connection pools. The least recently used is closed once its requests finish. */
const POOLS_COUNT_MAX = 512
/** How much response data a peer may leave unread when it sends its next request. */
const UNREAD_BYTES_MAX = 1_048_576
/** The timeouts for receiving a request's headers and the whole request, and how often they are checked. */
const REQUEST_TIMEOUTS = {
  headersTimeout: 10_000,
  requestTimeout: 120_000,
  connectionsCheckingInterval: 2_000,
} as const
/**
 * How long a peer may stop reading a response. It may be forwarding to a user who has paused their terminal. A stalled
 * stream holds about 2 MiB.
 */
const STALLED_MS = 600_000
const SWEEP_MS = 5_000
/** How long the client keeps an idle stream open. */
const IDLE_MS = 5_000

/** The statuses for which a `Response` must not have a body. */
const BODILESS = new Set([204, 205, 304])
/** The headers that a forwarded request may have from its own connection. */
const CONNECTION_HEADERS = new Set(['host', 'connection', 'transfer-encoding'])

/** Counts a rejected request against a peer. */
type Penalize = (peer: PeerId, protocol: string, reason: string) => void

export type HttpListener = (request: IncomingMessage, response: ServerResponse) => void

/** Returns the peer that sent a request over libp2p. */
export function callerOf(request: IncomingMessage): PeerId {
  const socket = request.socket as unknown
  if (socket instanceof StreamSocket) return socket.peer
  throw new RoostError('INTERNAL', 'this request did not come from a peer')
}

export class HttpServer {
  readonly #server: Server
  readonly #sockets = new Set<StreamSocket>()
  readonly #counters: Counters
  readonly #penalize: Penalize
  /** The newest response on each socket. */
  readonly #responses = new WeakMap<Socket, ServerResponse>()
  readonly #sweep: NodeJS.Timeout
  #listener: HttpListener | undefined

  constructor(
    counters: Counters,
    penalize: Penalize,
    { stalledMs = STALLED_MS, sweepMs = SWEEP_MS, late = REQUEST_TIMEOUTS } = {},
  ) {
    this.#counters = counters
    this.#penalize = penalize
    this.#server = createServer(late, (request, response) => this.#answer(request, response))
    // A stream that looks idle here may hold the end of a response that the client has yet to read.
    this.#server.keepAliveTimeout = STALLED_MS
    this.#server.on('clientError', (error: NodeJS.ErrnoException, socket) => {
      if (isParseError(error) && socket instanceof StreamSocket) this.#penalize(socket.peer, 'http', 'unreadable')
      if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT') this.#counters.add('http_late_requests')
      socket.destroy(error)
    })
    // node:http starts enforcing request timeouts on 'listening', and this server never listens on a port.
    this.#server.emit('listening')
    this.#sweep = setInterval(() => this.#endStalled(stalledMs), sweepMs).unref()
  }

  get socketsCount(): number {
    return this.#sockets.size
  }

  listen(listener: HttpListener): void {
    this.#listener = listener
  }

  /** Serves HTTP on an admitted peer's stream. */
  accept(socket: StreamSocket): void {
    this.#sockets.add(socket)
    socket.on('error', () => {})
    socket.on('close', () => this.#sockets.delete(socket))
    this.#server.emit('connection', socket as unknown as Socket)
  }

  stop(): void {
    this.#listener = undefined
    clearInterval(this.#sweep)
    for (const socket of this.#sockets) socket.destroy(new Error('the node is stopping'))
    this.#server.close()
  }

  #endStalled(stalledMs: number): void {
    for (const socket of this.#sockets) {
      if (socket.stalledMs < stalledMs) continue
      this.#counters.add('http_stalled_sockets')
      socket.destroy(new Error(`the peer read nothing for ${stalledMs} ms`))
    }
  }

  /**
   * Detects pipelining, which roost's client never uses. node:http would handle every request and buffer all the
   * responses.
   */
  #isPipelined(socket: Socket): boolean {
    if (socket.writableLength > UNREAD_BYTES_MAX) return true
    return this.#responses.get(socket)?.writableEnded === false
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    this.#counters.add('http_requests')
    // A request can still be parsed after its client has disconnected, for example while this node was busy. That is
    // not the peer's fault.
    if (request.socket.destroyed) return
    if (this.#isPipelined(request.socket)) {
      this.#counters.add('http_cut_off_sockets')
      this.#penalize(callerOf(request), 'http', 'ahead')
      request.socket.destroy(new Error('HTTP pipelining is not allowed'))
      return
    }
    this.#responses.set(request.socket, response)
    response.on('error', () => {})
    if (this.#listener === undefined) {
      const error = new RoostError('BUSY', 'this node is still starting')
      response.writeHead(503, { 'content-type': 'application/json' }).end(JSON.stringify({ error: error.toJSON() }))
      return
    }
    this.#listener(request, response)
  }
}

export interface HttpClientDependencies {
  /** Returns a peer's name for error messages. */
  readonly peerName: (peer: PeerId) => string
  readonly counters: Counters
  /** Opens an HTTP stream to an admitted peer. Rejects with a `RoostError`. */
  readonly open: (peer: PeerId) => Promise<StreamSocket>
}

export class HttpClient {
  readonly #dependencies: HttpClientDependencies
  readonly #pools = new Map<PeerId, Pool>()
  /** The errors that ended open streams. The peer may have acted on a request, whatever such an error claims. */
  readonly #streamErrors = new WeakSet<Error>()
  /** Frees the stream of a response that its caller has dropped unread. */
  readonly #abandoned = new FinalizationRegistry<WeakRef<Readable>>((source) => source.deref()?.destroy())
  #isStopped = false

  constructor(dependencies: HttpClientDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Returns a `fetch` that sends its requests to one peer. It follows no redirects and decodes no content. undici's own
   * `fetch` would add a copy and two streams to each body.
   */
  fetchFrom(peer: PeerId): Fetch {
    return async (input, init) => {
      const { path, method, headers, body, signal } = outgoingOf(input, init)
      try {
        // Imported lazily, because many nodes never send HTTP requests to peers.
        const undici = await import('undici')
        signal?.throwIfAborted()
        const reply = await this.#pool(peer, undici.Pool).request({ path, method, headers, body, signal })
        const hasBody = method !== 'HEAD' && !BODILESS.has(reply.statusCode)
        const content = this.#bodyOf(peer, reply.body, signal)
        return new Response(hasBody ? content : null, { status: reply.statusCode, headers: pairsOf(reply.headers) })
      } catch (thrown) {
        this.#dependencies.counters.add('http_failed_requests')
        throw this.#failure(peer, thrown, signal)
      }
    }
  }

  /** Makes further requests to a peer open new streams. Requests in progress finish on their own. */
  retire(peer: PeerId): void {
    void this.#pools.get(peer)?.close()
    this.#pools.delete(peer)
  }

  get poolsCount(): number {
    return this.#pools.size
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    const pools = [...this.#pools.values()]
    this.#pools.clear()
    await Promise.all(pools.map((pool) => pool.destroy()))
  }

  #bodyOf(peer: PeerId, source: Readable, signal: AbortSignal | null): ReadableStream<Uint8Array> {
    const chunks: AsyncIterator<Buffer> = source[Symbol.asyncIterator]()
    // The next read reports the error.
    source.on('error', () => {})
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      try {
        const { done, value } = await chunks.next()
        if (done) controller.close()
        else controller.enqueue(new Uint8Array(value.buffer, value.byteOffset, value.length))
      } catch (cause) {
        if (signal?.aborted) throw cause
        const message = `lost the connection to ${this.#dependencies.peerName(peer)}`
        throw new RoostError('CONNECTION_LOST', message, { cause, certain: false })
      }
    }
    const body = new ReadableStream({ pull, cancel: () => void source.destroy() }, { highWaterMark: 0 })
    this.#abandoned.register(body, new WeakRef(source))
    return body
  }

  #pool(peer: PeerId, PoolClass: typeof Pool): Pool {
    if (this.#isStopped) throw new RoostError('CANCELLED', 'the node is stopping')
    const known = this.#pools.get(peer)
    this.#pools.delete(peer)
    const pool = known ?? this.#makePool(peer, PoolClass)
    this.#pools.set(peer, pool)
    if (this.#pools.size > POOLS_COUNT_MAX) this.retire(this.#pools.keys().next().value!)
    return pool
  }

  #makePool(peer: PeerId, PoolClass: typeof Pool): Pool {
    const connect = (_options: buildConnector.Options, done: buildConnector.Callback): void => {
      this.#dependencies.open(peer).then(
        (socket) => {
          socket.on('error', (error) => this.#streamErrors.add(error))
          done(null, socket as unknown as Socket)
        },
        (thrown: Error) => done(thrown, null),
      )
    }
    return new PoolClass(ORIGIN, {
      connect: connect as never,
      connections: SOCKETS_PER_PEER_MAX,
      pipelining: 1,
      keepAliveTimeout: IDLE_MS,
      keepAliveMaxTimeout: IDLE_MS,
      // A followed job may be silent for hours. A dead peer is detected by its connection, and callers pass their own
      // signals.
      headersTimeout: 0,
      bodyTimeout: 0,
    })
  }

  #failure(peer: PeerId, thrown: unknown, signal: AbortSignal | null): RoostError {
    const name = this.#dependencies.peerName(peer)
    if (signal?.aborted)
      return new RoostError('CANCELLED', `the request to ${name} was cancelled`, { cause: thrown, certain: false })
    for (let cause = thrown; cause instanceof Error; cause = cause.cause) {
      if (!(cause instanceof RoostError)) continue
      if (!this.#streamErrors.has(cause)) return cause
      return new RoostError(cause.code, cause.message, { ...cause.toJSON(), cause, certain: false })
    }
    return new RoostError('CONNECTION_LOST', `no response from ${name}`, { cause: thrown, certain: false })
  }
}

/** Normalises the arguments of `fetch`. Text and bytes are sent as they are, with their length. */
function outgoingOf(input: Parameters<Fetch>[0], init: RequestInit = {}) {
  const { body, signal } = init
  // A `Request` would copy the bytes.
  const request = new Request(input, body instanceof Uint8Array ? { ...init, body: null } : init)
  const isWhole = body instanceof Uint8Array || typeof body === 'string'
  const { pathname, search } = new URL(request.url)
  const headers = [...request.headers].filter(([name]) => !CONNECTION_HEADERS.has(name)).flat()
  return {
    path: pathname + search,
    method: request.method,
    headers,
    // undici takes any async iterable. Cancelling the stream of a form would throw an uncatchable error.
    body: isWhole ? body : ((request.body?.values({ preventCancel: true }) ?? null) as never),
    signal: signal ?? (input instanceof Request ? input.signal : null),
  }
}

function pairsOf(headers: Record<string, string | string[] | undefined>): [string, string][] {
  return Object.entries(headers).flatMap(([name, values = []]) =>
    [values].flat().map((value): [string, string] => [name, value]),
  )
}

/** Recognises HTTP parse errors, other than a request that was truncated by a lost connection. */
function isParseError({ code }: NodeJS.ErrnoException): boolean {
  return code !== undefined && code.startsWith('HPE_') && code !== 'HPE_INVALID_EOF_STATE'
}

/** A placeholder origin. The pool determines which peer receives a request. */
const ORIGIN = 'http://peer'
