import type { Host } from '../../overlay/contract/index.ts'
import { asRoostError, Batches, errorFromRecord, Semaphore, type PeerId } from '../../overlay/index.ts'
import { type ObjectRequest } from '../protocol/index.ts'
import { isSmallPut } from './batch.ts'
import { Connection } from './connection.ts'
import type { Frame } from './frame.ts'
import { writeRequest } from './message.ts'
import { CONNECTIONS_PER_PEER_MAX, PUTS_COUNT_MAX } from './parameters.ts'

/** How often the link is checked while a request has no answer. */
const CHECK_MS = 2_000

interface Channel {
  readonly semaphore: Semaphore
  readonly smallPuts: SmallPuts
  readonly idle: Connection[]
}

type ChannelsHost = Pick<Host, 'direct' | 'links'>

/** A pool of direct connections to other nodes' object listeners. */
export class Channels {
  readonly #host: ChannelsHost
  /** The connections to each peer. The map is bounded by the number of nodes in the grid. */
  readonly #channels = new Map<PeerId, Channel>()

  constructor(host: ChannelsHost) {
    this.#host = host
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
    const frame = { head: writeRequest(request), body }
    const answer = isSmallPut(request, body.length)
      ? await this.#channelTo(peer).smallPuts.ask(frame, signal)
      : (await this.#askAll(peer, [frame], signal))?.[0]
    if (answer === undefined || answer.head === null) return answer?.body
    throw errorFromRecord((answer.head as { readonly error?: unknown }).error)
  }

  close(): void {
    for (const { idle } of this.#channels.values()) for (const connection of idle) connection.close()
  }

  async #askAll(peer: PeerId, requests: readonly Frame[], signal: AbortSignal): Promise<Frame[] | undefined> {
    const { direct, links } = this.#host
    const { semaphore, idle } = this.#channelTo(peer)
    const askOn = async (connection: Connection): Promise<Frame[] | undefined> => {
      // If the link has broken, the check leads to a detour, and the connection closes.
      using _checks = setInterval(() => links?.check?.(peer), CHECK_MS)
      try {
        return await connection.ask(requests, signal)
      } catch (thrown) {
        // Requests are idempotent, so a new connection or libp2p can repeat them.
        if (!signal.aborted && asRoostError(thrown).code === 'CONNECTION_LOST') return undefined
        throw thrown
      } finally {
        if (connection.isOpen) idle.push(connection)
      }
    }
    return semaphore.run(async () => {
      const kept = takeOpen(idle)
      const answers = kept && (await askOn(kept))
      if (answers) return answers
      const socket = await direct?.open(peer, signal)
      return socket && askOn(new Connection(socket, links?.meter(peer)))
    })
  }

  #channelTo(peer: PeerId): Channel {
    const known = this.#channels.get(peer)
    if (known !== undefined) return known
    const channel: Channel = {
      semaphore: new Semaphore(CONNECTIONS_PER_PEER_MAX),
      smallPuts: new SmallPuts((requests, signal) => this.#askAll(peer, requests, signal)),
      idle: [],
    }
    this.#channels.set(peer, channel)
    return channel
  }
}

function takeOpen(idle: Connection[]): Connection | undefined {
  for (let connection = idle.pop(); connection; connection = idle.pop()) {
    if (connection.isOpen) return connection
    connection.close()
  }
  return undefined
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
