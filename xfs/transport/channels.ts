import { isDeepStrictEqual } from 'node:util'
import type { Host } from '../../overlay/contract/index.ts'
import { asRoostError, Batches, errorFromRecord, Semaphore, type PeerId } from '../../overlay/index.ts'
import { type ObjectRequest } from '../protocol/index.ts'
import { isSmallPut } from './batch.ts'
import { Connection } from './connection.ts'
import type { Frame } from './frame.ts'
import { KEY_LIFETIME_MS } from './connection-keys.ts'
import { endpointsOf, type ObjectEndpoint } from './hosts.ts'
import { writeRequest, type Invitation } from './message.ts'
import { CONNECTIONS_PER_PEER_MAX, PUTS_COUNT_MAX, REQUEST_MS } from './parameters.ts'
import { staggered } from '../../lib/common/index.ts'

/**
 * How long a connection is reused. Its key has at least half of its lifetime left, and the peer closes it on expiry.
 */
const CONNECTION_MS_MAX = KEY_LIFETIME_MS / 2 - REQUEST_MS
/** How long to use libp2p for a peer whose listener is unreachable before trying the listener again. */
const FALLBACK_MS = 300_000
/** How long one of a peer's addresses is tried before the next one is tried as well. */
const STAGGER_MS = 500
/** How often the link is checked while a request has no answer. */
const CHECK_MS = 2_000

interface Channel {
  readonly semaphore: Semaphore
  readonly smallPuts: SmallPuts
  readonly idle: { readonly connection: Connection; readonly openedMs: number }[]
  readonly busy: Set<Connection>
  /** Whether libp2p reached the peer through a third node at the last request or check. */
  isRelayed: boolean
  fallbackUntilMs: number
  /** The endpoint that answered last, which is tried first. */
  preferred?: ObjectEndpoint
}

export interface ChannelsDependencies {
  readonly host: Pick<Host, 'isBlocked' | 'links' | 'nodes' | 'runtime'>
  /** Asks a peer for a key to its listener. */
  readonly askInvitation: (peer: PeerId, signal: AbortSignal) => Promise<Invitation>
}

/** A pool of direct connections to other nodes' object listeners. */
export class Channels {
  readonly #dependencies: ChannelsDependencies
  /** The connections to each peer. The map is bounded by the number of nodes in the grid. */
  readonly #channels = new Map<PeerId, Channel>()

  constructor(dependencies: ChannelsDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Sends a request. Returns undefined if the peer's listener is unreachable, and rejects if the peer returns an error.
   */
  async ask(
    peer: PeerId,
    request: ObjectRequest,
    body: Uint8Array,
    signal: AbortSignal,
  ): Promise<Uint8Array | undefined> {
    if (this.#dependencies.host.isBlocked?.(peer)) return undefined
    const frame = { head: writeRequest(request), body }
    const answer = isSmallPut(request, body.length)
      ? await this.#channelTo(peer).smallPuts.ask(frame, signal)
      : (await this.#askAll(peer, [frame], signal))?.[0]
    if (answer === undefined || answer.head === null) return answer?.body
    throw errorFromRecord((answer.head as { readonly error?: unknown }).error)
  }

  close(): void {
    for (const { idle } of this.#channels.values()) for (const { connection } of idle) connection.close()
  }

  async #askAll(peer: PeerId, requests: readonly Frame[], signal: AbortSignal): Promise<Frame[] | undefined> {
    const channel = this.#channelTo(peer)
    const askOn = async (open: Channel['idle'][number]): Promise<Frame[] | undefined> => {
      const checks = setInterval(() => {
        this.#followPath(peer, channel)
        if (!channel.isRelayed) this.#dependencies.host.links?.check?.(peer)
      }, CHECK_MS)
      channel.busy.add(open.connection)
      try {
        return await open.connection.ask(requests, signal)
      } catch (thrown) {
        // `#followPath` has closed the connection. Requests are idempotent, so libp2p can repeat them.
        if (!signal.aborted && !channel.busy.has(open.connection)) return undefined
        throw thrown
      } finally {
        clearInterval(checks)
        channel.busy.delete(open.connection)
        if (open.connection.isOpen) channel.idle.push(open)
      }
    }
    return channel.semaphore.run(async () => {
      this.#followPath(peer, channel)
      const idle = this.#takeIdle(channel)
      try {
        if (idle) return await askOn(idle)
      } catch (thrown) {
        // The peer may have closed the idle connection. Requests are idempotent, so retry on a new one.
        if (signal.aborted || asRoostError(thrown).code !== 'CONNECTION_LOST') throw thrown
      }
      const open = await this.#open(peer, channel, signal)
      return open && askOn(open)
    })
  }

  #channelTo(peer: PeerId): Channel {
    const known = this.#channels.get(peer)
    if (known !== undefined) return known
    const channel: Channel = {
      semaphore: new Semaphore(CONNECTIONS_PER_PEER_MAX),
      smallPuts: new SmallPuts((requests, signal) => this.#askAll(peer, requests, signal)),
      idle: [],
      busy: new Set(),
      isRelayed: false,
      fallbackUntilMs: 0,
    }
    this.#channels.set(peer, channel)
    return channel
  }

  /** Closes the connections to a peer whose link has broken, and tries its listener again once the link is back. */
  #followPath(peer: PeerId, channel: Channel): void {
    const isRelayed = this.#dependencies.host.links?.viaOf?.(peer) !== undefined
    if (isRelayed === channel.isRelayed) return
    channel.isRelayed = isRelayed
    if (!isRelayed) {
      channel.fallbackUntilMs = 0
      return
    }
    for (const { connection } of channel.idle.splice(0)) connection.close()
    for (const connection of channel.busy) connection.close()
    channel.busy.clear()
  }

  #takeIdle({ idle }: Channel): Channel['idle'][number] | undefined {
    const { nowMs } = this.#dependencies.host.runtime
    for (let open = idle.pop(); open !== undefined; open = idle.pop()) {
      if (open.connection.isOpen && nowMs - open.openedMs < CONNECTION_MS_MAX) return open
      open.connection.close()
    }
    return undefined
  }

  async #open(peer: PeerId, channel: Channel, signal: AbortSignal): Promise<Channel['idle'][number] | undefined> {
    const { host, askInvitation } = this.#dependencies
    if (channel.fallbackUntilMs > host.runtime.nowMs) return undefined
    // If this fails, the libp2p fallback will fail too and report the reason.
    const invitation = await askInvitation(peer, signal).catch(() => undefined)
    if (invitation === undefined) return undefined
    const openedMs = host.runtime.nowMs
    const rank = (endpoint: ObjectEndpoint): number => Number(!isDeepStrictEqual(endpoint, channel.preferred))
    const attempts = endpointsOf(host.nodes.get(peer)?.addresses ?? [])
      .sort((one, other) => rank(one) - rank(other))
      .map((endpoint) => async () => ({
        endpoint,
        connection: await Connection.open(endpoint, invitation, host.links?.meter(peer)),
      }))
    try {
      const { endpoint, connection } = await staggered(attempts, STAGGER_MS, (late) => late.connection.close())
      channel.preferred = endpoint
      return { connection, openedMs }
    } catch {
      channel.fallbackUntilMs = host.runtime.nowMs + FALLBACK_MS
      return undefined
    }
  }
}

/** Sends a batch and returns the replies in order, or undefined if the peer's listener is unreachable. */
type AskAll = (requests: readonly Frame[], signal: AbortSignal) => Promise<readonly Frame[] | undefined>

interface Put {
  readonly request: Frame
  readonly signal: AbortSignal
  readonly givenUp: Promise<never>
}

/**
 * Batches small uploads to one store. Those that arrive during a batch form the next, which needs one write, pack and
 * sync.
 */
export class SmallPuts {
  readonly #askAll: AskAll
  readonly #batches = new Batches({
    run: (puts: readonly Put[]) => this.#send(puts),
    concurrency: 1,
    countMax: PUTS_COUNT_MAX,
  })

  constructor(askAll: AskAll) {
    this.#askAll = askAll
  }

  /**
   * Queues an upload. Rejects as soon as `signal` aborts, but the batch continues while any caller is waiting for it.
   */
  async ask({ head, body }: Frame, signal: AbortSignal): Promise<Frame | undefined> {
    signal.throwIfAborted()
    const { promise: aborted, reject } = Promise.withResolvers<never>()
    const abort = (): void => reject(signal.reason)
    signal.addEventListener('abort', abort)
    try {
      // Copy the body, because a caller that aborts may reuse its buffer.
      const request = { head, body: Buffer.from(body) }
      return await Promise.race([this.#batches.add({ request, signal, givenUp: aborted }), aborted])
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }

  async #send(puts: readonly Put[]): Promise<readonly (Frame | undefined)[]> {
    const wanted = puts.filter(({ signal }) => !signal.aborted)
    if (wanted.length === 0) return []
    const ending = new AbortController()
    void Promise.allSettled(wanted.map(({ givenUp: aborted }) => aborted)).then(() => ending.abort())
    const requests = wanted.map(({ request }) => request)
    const answers = await this.#askAll(requests, ending.signal)
    return puts.map((put) => answers?.[wanted.indexOf(put)])
  }
}
