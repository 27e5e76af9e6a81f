import type { Connection } from '@libp2p/interface'
import { RoostError, type RoundTrips } from '../../../overlay/index.ts'
import { abortConnection, type Counters } from '../base/index.ts'

/**
 * Detects dead connections. After a cut cable, an expired NAT mapping or a suspend, a TCP connection can look open for
 * 15 minutes. Everything written to it is lost, and its existence prevents a redial. Connections are therefore pinged
 * periodically, and immediately when they are suspect, and closed if they do not answer.
 */

/**
 * The interval between routine checks. A connection that has received nothing for one round gets a yamux ping, so it is
 * never quiet for the 60 s after which proxies close it. After two rounds it is tested with a stream, which costs more.
 */
const ROUND_MS = 25_000
const ROUND_ANSWER_MS = 30_000

/**
 * The ping timeout for a suspect connection. A shorter one redials sooner. A longer one survives brief outages, from
 * which TCP takes about as long to recover as they lasted.
 */
export const SUSPECT_TIMEOUT_MS = 8_000
/** The ping timeout after a suspend or an address change, when most connections are dead. */
export const MOVED_TIMEOUT_MS = 2_000
/** A timeout that fires later than this means that the local machine is overloaded, not that the peer is silent. */
const LATE_MS_MAX = 500
/**
 * The protocol that is opened to test a connection. Every libp2p node supports it, and negotiating it proves liveness.
 */
const PING_PROTOCOL = '/ipfs/ping/1.0.0'

/** The members of a libp2p connection that its types omit. Without them, every round uses a stream. */
interface ConnectionParts {
  readonly maConn?: EventTarget
  readonly muxer?: { ping?(): Promise<unknown> }
}

export class Keepalive {
  /** The number of rounds that have begun since each connection last received data. */
  readonly #quietCounts = new WeakMap<Connection, number>()
  readonly #counters: Counters
  /** The deadline of the pending ping on each connection. */
  readonly #deadlinesMs = new Map<Connection, number>()
  #rounds: NodeJS.Timeout | undefined

  constructor(counters: Counters) {
    this.#counters = counters
  }

  /** Starts checking all connections periodically. */
  start(connections: () => readonly Connection[], roundTrips: RoundTrips): void {
    this.#rounds = setInterval(() => connections().forEach((one) => void this.check(one, roundTrips)), ROUND_MS).unref()
  }

  stop(): void {
    clearInterval(this.#rounds)
  }

  /** Runs one routine round for a connection. Never rejects. */
  async check(connection: Connection, roundTrips: RoundTrips, timeoutMs: number = ROUND_ANSWER_MS): Promise<void> {
    const { maConn, muxer } = connection as ConnectionParts
    const quietCount = this.#quietCounts.get(connection) ?? 0
    this.#quietCounts.set(connection, quietCount + 1)
    if (quietCount === 0)
      return maConn?.addEventListener('message', () => this.#quietCounts.delete(connection), { once: true })
    if (quietCount > 1) return this.#pingOne(connection, timeoutMs)
    const startMs = performance.now()
    await muxer?.ping?.().then(
      () => roundTrips.note(connection.remotePeer.toString(), performance.now() - startMs),
      () => {},
    )
  }

  /** Pings each connection, unless it has a pending ping with an earlier deadline. Never rejects. */
  async ping(connections: readonly Connection[], timeoutMs: number): Promise<void> {
    await Promise.all(connections.map((connection) => this.#pingOne(connection, timeoutMs)))
  }

  /** Returns whether a muxer ping, which takes 12 bytes each way, is answered in time. The connection stays open. */
  answers(connection: Connection, timeoutMs: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const late = setTimeout(() => resolve(false), timeoutMs).unref()
    const { muxer } = connection as ConnectionParts
    muxer?.ping?.().then(
      () => resolve(true),
      () => resolve(false),
    )
    return promise.finally(() => clearTimeout(late))
  }

  async #pingOne(connection: Connection, timeoutMs: number): Promise<void> {
    const untilMs = performance.now() + timeoutMs
    const signal = AbortSignal.timeout(timeoutMs)
    if (untilMs >= (this.#deadlinesMs.get(connection) ?? Infinity)) return
    this.#deadlinesMs.set(connection, untilMs)
    try {
      const stream = await connection.newStream(PING_PROTOCOL, { signal, runOnLimitedConnection: true })
      void stream.close({ signal }).catch(() => {})
    } catch (cause) {
      // Any failure but a timeout either came from the peer or is a local limit, such as libp2p's cap on concurrent
      // pings.
      if (connection.status !== 'open' || !signal.aborted) return
      // The event loop was blocked, so the reply may be waiting unread.
      if (performance.now() - untilMs > LATE_MS_MAX) return
      this.#counters.add('gate_silent_connections')
      abortConnection(connection, new RoostError('CONNECTION_LOST', 'keepalive timed out', { cause }))
    } finally {
      if (this.#deadlinesMs.get(connection) === untilMs) this.#deadlinesMs.delete(connection)
    }
  }
}
