import type { Connection } from '@libp2p/interface'
import { RoostError } from '../../../overlay/index.ts'
import { abortConnection, type Counters } from '../base/index.ts'

/**
 * Finds connections that carry nothing any more: behind a cut cable, a router that forgot them, or a machine that sleeps, a TCP connection
 * looks as it did for a quarter of an hour, whatever is written to it is lost, and nobody is dialed since there is a connection. So
 * each is asked for a sign of life now and then, at once where there is a reason to doubt it, and ended if it gives none.
 */

/**
 * Every connection is asked so often, and may take so long: those of a machine that vanished without a word end by it, whose death membership has
 * told long before. Each time costs a stream at both ends and an entry in the peer store: every 15 s, that was a third of what a daemon
 * among ten used while idle, and more with every node.
 */
const ROUND_MS = 60_000
const ROUND_ANSWER_MS = 30_000

/**
 * How long a doubted connection may take. Longer keeps connections through short failures, which TCP mends by itself about as long
 * after them as they lasted; shorter is sooner at dialing anew.
 */
export const SUSPECT_TIMEOUT_MS = 8_000
/** The same after this machine slept or moved, where most connections are dead. */
export const MOVED_TIMEOUT_MS = 2_000
/** A timer that is later than this belongs to a machine that is busy, whose own silence this is. */
const LATE_MS_MAX = 500
/** Every libp2p node answers to it; that it agrees to speak it is the sign. */
const PING_PROTOCOL = '/ipfs/ping/1.0.0'

export class Keepalive {
  readonly #counters: Counters
  /** Connections that are being asked, each with the time by which it must have answered. */
  readonly #deadlinesMs = new Map<Connection, number>()
  #rounds: NodeJS.Timeout | undefined

  constructor(counters: Counters) {
    this.#counters = counters
  }

  /** From now on asks all of them, round after round. */
  start(connections: () => readonly Connection[]): void {
    this.#rounds = setInterval(() => void this.ping(connections(), ROUND_ANSWER_MS), ROUND_MS).unref()
  }

  stop(): void {
    clearInterval(this.#rounds)
  }

  /** Asks each of these connections, unless it is being asked already and has to answer as soon. Never rejects. */
  async ping(connections: readonly Connection[], timeoutMs: number): Promise<void> {
    await Promise.all(connections.map((connection) => this.#pingOne(connection, timeoutMs)))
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
      // Other failures are answers of a kind, or bounds of ours: pings under way already are all that libp2p allows.
      if (connection.status !== 'open' || !signal.aborted) return
      // Who could not even look at the clock in time did not hear an answer either.
      if (performance.now() - untilMs > LATE_MS_MAX) return
      this.#counters.add('gate_silent_connections')
      abortConnection(connection, new RoostError('CONNECTION_LOST', 'the connection carries nothing any more', { cause }))
    } finally {
      if (this.#deadlinesMs.get(connection) === untilMs) this.#deadlinesMs.delete(connection)
    }
  }
}
