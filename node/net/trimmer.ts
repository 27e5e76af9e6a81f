/**
 * Closes the least recently used connections while a node has too many. Both ends must agree, so neither takes the
 * closure for a failure.
 *
 * No message is lost. Each end sends nothing after its part of the `close` exchange, and the stream is ordered, so the
 * reply proves that both directions are empty. Later messages wait, and then open a new connection.
 */
import type { Connection } from '@libp2p/interface'
import { afterTurn, repeat, setBackgroundTimeout, type Repeating } from '../../lib/common/index.ts'
import type { CallEnv, PeerId } from '../../overlay/index.ts'
import { abortConnection, type ConnectionLimits, type Counters } from './base/index.ts'
import type { Driver } from './messaging/index.ts'
import { trimWire, type TrimReply, type TrimRequest } from './trim.ts'

/** The default limits. A longer `idleMs` saves more redials between a user's commands. */
const COUNT_MAX = 24
const IDLE_MS = 15_000
/** The share of the limit that is kept free, so that occasional dials do not exceed it. */
const HEADROOM_SHARE = 1 / 6
/** The number of peers asked per round, which limits the burst of work after a search of the whole grid. */
const ROUND_COUNT_MAX = 32
const CALL = { timeoutMs: 2_000 }
/** The longest that messages wait for a closure. It exceeds the time in which the other end may still decide to close. */
const HOLD_MS_MAX = 2 * CALL.timeoutMs

/** The connections of a daemon, or of an application that uses the discovery library. */
export interface ConnectionPool {
  count(): number
  /** Returns the connected peers that may speak this protocol. */
  peers(): readonly PeerId[]
  connectionsWith(peer: PeerId): readonly Connection[]
  /** Returns whether this node can do without its connections to a peer, and can dial it again. */
  canSpare(peer: PeerId, isUrgent: boolean): boolean
  /** Returns whether a connection is easy to replace, and has only the streams that stay open without work. */
  isSpare(connection: Connection): boolean
  /** Prepares the peer store for a closure. Returns false if the connections must stay after all. */
  prepare(peer: PeerId, isUrgent: boolean): Promise<boolean>
  /** Makes new streams to a peer wait. Returns the function that releases them. */
  hold?(peer: PeerId): () => void
  /** Subscribes to the loss of a peer's last connection. */
  onLost(listener: (peer: PeerId) => void): void
}

export interface TrimmerDependencies {
  readonly pool: ConnectionPool
  readonly driver: Driver
  readonly counters: Counters
}

export class Trimmer {
  readonly #parts: TrimmerDependencies
  readonly #calls: CallEnv<TrimRequest, TrimReply>
  /** The function that resumes sending, for each peer whose connections are about to close. */
  readonly #held = new Map<PeerId, () => void>()
  #rounds: Repeating | undefined

  constructor(parts: TrimmerDependencies) {
    this.#parts = parts
    this.#calls = parts.driver.serve(trimWire, { answer: (peer, request) => this.#answer(peer, request) })
    // Wait until the other listeners have run and the streams have ended.
    parts.pool.onLost((peer) => {
      const resume = this.#held.get(peer)
      if (resume) afterTurn(resume)
    })
  }

  start({ countMax = COUNT_MAX, idleMs = IDLE_MS }: ConnectionLimits = {}): void {
    this.#rounds = repeat(() => this.trimTo(Math.ceil(countMax * (1 - HEADROOM_SHARE)), idleMs), idleMs / 5)
  }

  stop(): void {
    this.#rounds?.stop()
    for (const resume of this.#held.values()) resume()
  }

  /** Returns whether the connections to a peer are closing by agreement. */
  isTrimming(peer: PeerId): boolean {
    return this.#held.has(peer)
  }

  /** Runs one round. Asking counts as use, so a peer that refuses moves to the back of the queue. */
  trimTo(count: number, idleMs: number, isUrgent = false): void {
    const { pool, driver } = this.#parts
    const excessCount = pool.count() - count
    if (excessCount <= 0) return
    const idle = pool
      .peers()
      .map((peer) => ({ peer, quietMs: driver.quietMsOf(peer) }))
      .filter(({ peer, quietMs }) => quietMs >= idleMs && this.#canSpare(peer, isUrgent))
      .toSorted((one, other) => other.quietMs - one.quietMs)
    // A peer that is silent or lacks the protocol keeps its connection.
    for (const { peer } of idle.slice(0, Math.min(excessCount, ROUND_COUNT_MAX)))
      this.#trim(peer, isUrgent).catch(() => {})
  }

  async #trim(peer: PeerId, isUrgent: boolean): Promise<void> {
    const { pool, counters } = this.#parts
    const call = (step: TrimRequest['step']): Promise<TrimReply> =>
      this.#calls.call(peer, { step, ...(isUrgent && { isUrgent }) }, CALL)
    if (!(await call('ask')).agrees) return
    if (!(await pool.prepare(peer, isUrgent)) || !this.#canSpare(peer, isUrgent)) return
    const replying = call('close')
    const resume = this.#hold(peer)
    const reply = await replying.catch(() => undefined)
    const connections = pool.connectionsWith(peer)
    if (!reply?.agrees || !this.#held.has(peer) || !connections.every((one) => pool.isSpare(one))) return resume()
    counters.add('trimmed_connections', connections.length)
    for (const connection of connections) abortConnection(connection, new Error('the connection is idle'))
  }

  async #answer(peer: PeerId, { step, isUrgent = false }: TrimRequest): Promise<TrimReply> {
    if (!this.#canSpare(peer, isUrgent, 1)) return { agrees: false }
    if (step === 'ask') return { agrees: await this.#parts.pool.prepare(peer, isUrgent) }
    this.#hold(peer)
    return { agrees: true }
  }

  /** `ownCallCount` is the number of open calls that belong to this protocol. */
  #canSpare(peer: PeerId, isUrgent: boolean, ownCallCount = 0): boolean {
    const { pool, driver } = this.#parts
    if (this.#held.has(peer) || driver.openWorkCountOf(peer) > ownCallCount) return false
    return pool.canSpare(peer, isUrgent) && pool.connectionsWith(peer).every((one) => pool.isSpare(one))
  }

  /** Makes new messages and streams to a peer wait. Returns the function that releases them. */
  #hold(peer: PeerId): () => void {
    const releases = [this.#parts.pool.hold?.(peer), this.#parts.driver.hold(peer)]
    const resume = (): void => {
      if (this.#held.get(peer) !== resume) return
      this.#held.delete(peer)
      clearTimeout(timer)
      for (const release of releases) release?.()
    }
    const timer = setBackgroundTimeout(resume, HOLD_MS_MAX)
    this.#held.set(peer, resume)
    return resume
  }
}
