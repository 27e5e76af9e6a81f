import { setTimeout as sleep } from 'node:timers/promises'
import { decode, encode } from 'cborg'
import type { Fetch } from '../../../overlay/contract/index.ts'
import { asRoostError, backoffMs, free, type RoostError } from '../../../overlay/index.ts'
import { OFFLINE_WARNING, type MountCall } from '../../protocol/index.ts'
import { errnoOf, FuseError } from '../fuse/index.ts'

/** How long a program waits once the grid is known to be unreachable. */
const BRIEF_MS = 2_000
const RETRY_MS = 50
const RETRY_MS_MAX = 1_000
/** When a daemon that does not answer is asked again. It exceeds the daemon's own timeouts. */
const ATTEMPT_MS = 120_000

/** The errors, besides those with a POSIX equivalent, that a retry would not cure. */
const PERMANENT = /^(USAGE|MESSAGE_\w+|OBJECT_CORRUPT|SIGNATURE_INVALID)$/

export interface LinkOptions {
  readonly volume: string
  readonly fetch: Fetch
  /** Returns the credentials for a request. `isStale` means that the previous ones have expired. */
  headers(isStale: boolean): Promise<Readonly<Record<string, string>>>
  /** How long a program waits for an unreachable grid before it gets `EIO`. */
  readonly timeoutMs: number
  log(message: string): void
}

/**
 * How long a request is retried. Saving goes on `forever`, so that an outage loses nothing; programs wait for it through
 * `DaemonLink.wait`. `once` throws the daemon's own error.
 */
export type Patience = 'once' | 'brief' | 'timeout' | 'forever'

/** A mount's connection to its daemon, which rides out restarts and outages. */
export class DaemonLink {
  readonly #options: LinkOptions
  /** The requests that are retried forever, oldest first. */
  readonly #persistent = new Set<{ readonly sinceMs: number }>()
  #isDown = false
  #isOffline = false
  #lastProblem = ''

  constructor(options: LinkOptions) {
    this.#options = options
  }

  get timeoutMs(): number {
    return this.#options.timeoutMs
  }

  /** Whether a request has timed out, and none has been answered since. */
  get isDown(): boolean {
    return this.#isDown
  }

  async call<Reply>(call: MountCall, patience: Patience = 'timeout'): Promise<Reply> {
    const reply = await this.#post(
      'calls',
      encode(call, { ignoreUndefinedProperties: true }),
      patience,
      call.type === 'chunk',
    )
    return (call.type === 'chunk' ? reply : decode(reply)) as Reply
  }

  async upload<Reply>(query: string, bytes: Uint8Array): Promise<Reply> {
    return decode(await this.#post(`chunks?${query}`, bytes, 'forever')) as Reply
  }

  /** Waits for work that depends on saving. Throws `EIO` if saving has been stuck for the timeout; the work goes on. */
  wait<Result>(work: Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const timer = setInterval(() => {
        const [oldest] = this.#persistent
        if (!oldest || performance.now() - oldest.sinceMs < this.#options.timeoutMs) return
        clearInterval(timer)
        reject(this.#giveUp())
      }, BRIEF_MS / 2)
      work.then(resolve, reject).finally(() => clearInterval(timer))
    })
  }

  async #post(route: string, body: Uint8Array, patience: Patience, isChunk = false): Promise<Uint8Array> {
    const request = { sinceMs: performance.now() }
    const timeoutMs = this.#isDown ? BRIEF_MS : this.#options.timeoutMs
    const untilMs =
      request.sinceMs + { once: ATTEMPT_MS, brief: BRIEF_MS, timeout: timeoutMs, forever: Infinity }[patience]
    if (patience === 'forever') this.#persistent.add(request)
    let error: RoostError | undefined
    try {
      for (let retry = 0; performance.now() < untilMs; retry++)
        try {
          return await this.#attempt(route, body, Math.min(ATTEMPT_MS, untilMs - performance.now()), error)
        } catch (thrown) {
          error = asRoostError(thrown)
          if (patience === 'once' || errnoOf(error) || PERMANENT.test(error.code)) throw error
          // One file's trouble must not count as an outage. The file retries by itself.
          if (isChunk && isUnreadable(error)) throw error
          const problem = error.code === 'CANCELLED' ? 'the grid does not answer' : error.message
          if (problem !== this.#lastProblem) this.#options.log((this.#lastProblem = problem))
          await sleep(Math.max(0, Math.min(backoffMs(retry, RETRY_MS, RETRY_MS_MAX), untilMs - performance.now())))
        }
    } finally {
      this.#persistent.delete(request)
    }
    throw patience === 'brief' ? new FuseError('EIO') : this.#giveUp()
  }

  async #attempt(route: string, body: Uint8Array, timeoutMs: number, lastError?: RoostError): Promise<Uint8Array> {
    const { fetch, volume } = this.#options
    const ending = new AbortController()
    const timer = setTimeout(() => ending.abort(), Math.max(0, timeoutMs))
    try {
      const credentials = await this.#options.headers(lastError?.code === 'STATEMENT_STALE')
      const response = await fetch(`http://roost/xfs/volumes/${volume}/mount/${route}`, {
        method: 'POST',
        headers: { ...credentials, connection: 'keep-alive' },
        body: body as Uint8Array<ArrayBuffer>,
        signal: ending.signal,
      })
      const reply = await bytesOf(response)
      if (this.#isDown) this.#options.log((this.#lastProblem = 'the grid answers again'))
      this.#isDown = false
      this.#noteOffline(response.headers.has('roost-offline'))
      return reply
    } finally {
      clearTimeout(timer)
    }
  }

  #noteOffline(isOffline: boolean): void {
    if (isOffline !== this.#isOffline) this.#options.log(isOffline ? OFFLINE_WARNING : 'the volume is online again')
    this.#isOffline = isOffline
  }

  #giveUp(): FuseError {
    this.#isDown = true
    return new FuseError('EIO', this.#lastProblem || 'the grid does not answer')
  }
}

/** Reports whether an error means that a chunk is lost, or that its stores are down. */
export function isUnreadable(thrown: unknown): boolean {
  return ['OBJECT_CORRUPT', 'STORES_UNREACHABLE'].includes(asRoostError(thrown).code)
}

/** Reads a body with one copy, and frees its parts at once. */
async function bytesOf(response: Response): Promise<Uint8Array> {
  if (!(Symbol.asyncIterator in response)) return response.bytes()
  const parts: Uint8Array[] = []
  for await (const part of response as AsyncIterable<Uint8Array>) parts.push(part)
  if (parts[0] && parts.length === 1) return parts[0]
  const bytes = Buffer.concat(parts)
  parts.forEach(free)
  return bytes
}
