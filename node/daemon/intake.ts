import type { IncomingMessage, ServerResponse } from 'node:http'
import { RoostError } from '../../overlay/index.ts'
import { httpStatus, type NodeListener } from '../api/index.ts'

/** The only routes other than reads that are accepted during shutdown. */
const SHUTDOWN_PATHS: readonly string[] = ['/shutdown', '/leave']

/** Matches the requests that stay open for as long as their client or job does. */
const STANDING = /^\/(?:find\/watch\?|jobs\/\w+\/(?:wait|tunnel)|applications\/[^/]+\/tunnel)/

/** How much of a rejected request's body is read and discarded. */
const REFUSED_BYTES_MAX = 16_777_216

/**
 * Tracks in-flight requests across all API listeners. Once closed, it still serves reads but rejects everything else
 * with `NODE_LEAVING`. A rejected request has had no effect, so the client can retry it on another node.
 */
export class Intake {
  readonly #idleListeners = new Set<() => void>()
  #inFlightCount = 0
  #isClosed = false

  /**
   * The number of in-flight requests. Standing queries and streams with `follow=true` are excluded, because clients resume them.
   */
  get inFlightCount(): number {
    return this.#inFlightCount
  }

  guard(listener: NodeListener): NodeListener {
    return (request, response) => {
      if (this.#isClosed && !isAllowedDuringShutdown(request)) return refuse(request, response)
      if (!isFollowing(request)) {
        this.#inFlightCount++
        response.once('close', () => this.#ended())
      }
      listener(request, response)
    }
  }

  close(): void {
    this.#isClosed = true
  }

  /** Resolves when no request is in flight, or after the timeout. */
  async idle(timeoutMs: number): Promise<void> {
    if (this.#inFlightCount === 0) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, timeoutMs)
    this.#idleListeners.add(resolve)
    await promise
    clearTimeout(timer)
    this.#idleListeners.delete(resolve)
  }

  #ended(): void {
    this.#inFlightCount--
    if (this.#inFlightCount === 0) for (const notify of this.#idleListeners) notify()
  }
}

function isAllowedDuringShutdown({ method, url = '' }: IncomingMessage): boolean {
  return method === 'GET' || method === 'HEAD' || SHUTDOWN_PATHS.includes(url)
}

function isFollowing({ url = '' }: IncomingMessage): boolean {
  return STANDING.test(url) || new URLSearchParams(url.split('?')[1]).get('follow') === 'true'
}

/**
 * Rejects a request after consuming its body. A client that is still sending when the connection closes would never
 * read the response.
 */
function refuse(request: IncomingMessage, response: ServerResponse): void {
  const error = new RoostError('NODE_LEAVING', 'this node is shutting down')
  response.on('error', () => {})
  const answer = (): void => {
    if (response.headersSent) return
    response
      .writeHead(httpStatus(error.code), { 'content-type': 'application/json', connection: 'close' })
      .end(JSON.stringify({ error: error.toJSON() }))
  }
  let leftBytes = REFUSED_BYTES_MAX
  request
    .on('error', () => {})
    .on('end', answer)
    .on('data', (chunk: Uint8Array) => {
      leftBytes -= chunk.length
      if (leftBytes < 0) answer()
    })
}
