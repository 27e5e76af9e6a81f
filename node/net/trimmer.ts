/**
 * Closes the least recently used connections while a node has too many. Both ends must agree, so neither takes the
 * closure for a failure, and a daemon that lacks the protocol keeps its connections.
 *
 * No message is lost. Each end sends nothing after its part of the `close` exchange, and the stream is ordered, so the
 * reply proves that both directions are empty. Later messages wait, and then open a new connection.
 */
import { KEEP_ALIVE, type Connection } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { repeat, type Repeating } from '../../lib/common/index.ts'
import type { CallEnv, PeerId } from '../../overlay/index.ts'
import type { Gate } from './admission/index.ts'
import { abortConnection, type ConnectionLimits, type Counters } from './base/index.ts'
import type { Dialer } from './connections/index.ts'
import { GRID_PROTOCOL, type Driver } from './messaging/index.ts'
import type { GridNode } from './stack/index.ts'
import { pathOf } from './transport/index.ts'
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
/** The tag with which kad-dht makes libp2p redial its closest peers. */
const REDIAL_TAG = `${KEEP_ALIVE}-kad-dht`

export interface TrimmerDependencies {
  readonly node: GridNode
  readonly gate: Gate
  readonly dialer: Dialer
  readonly driver: Driver
  readonly counters: Counters
  /** Returns whether this node must stay connected to a peer even without traffic. */
  readonly needs: (peer: PeerId) => boolean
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
    parts.gate.onLost((peer) => {
      const resume = this.#held.get(peer)
      if (resume) setImmediate(resume)
    })
  }

  start({ countMax = COUNT_MAX, idleMs = IDLE_MS }: ConnectionLimits = {}): void {
    this.#rounds = repeat(() => this.#trimTo(Math.ceil(countMax * (1 - HEADROOM_SHARE)), idleMs), idleMs / 5)
  }

  stop(): void {
    this.#rounds?.stop()
    for (const resume of this.#held.values()) resume()
  }

  /** Returns whether the connections to a peer are closing by agreement. */
  isTrimming(peer: PeerId): boolean {
    return this.#held.has(peer)
  }

  /** Asking counts as use, so a peer that refuses moves to the back of the queue. */
  #trimTo(count: number, idleMs: number): void {
    const { gate, driver } = this.#parts
    const excessCount = gate.connections().length - count
    if (excessCount <= 0) return
    const idle = gate
      .peers()
      .map((peer) => ({ peer, quietMs: driver.quietMsOf(peer) }))
      .filter(({ peer, quietMs }) => quietMs >= idleMs && this.#canSpare(peer))
      .toSorted((one, other) => other.quietMs - one.quietMs)
    // A peer that is silent or lacks the protocol keeps its connection.
    for (const { peer } of idle.slice(0, Math.min(excessCount, ROUND_COUNT_MAX))) this.#trim(peer).catch(() => {})
  }

  async #trim(peer: PeerId): Promise<void> {
    if (!(await this.#calls.call(peer, { step: 'ask' }, CALL)).agrees) return
    await this.#preventRedial(peer)
    if (!this.#canSpare(peer)) return
    const replying = this.#calls.call(peer, { step: 'close' }, CALL)
    const resume = this.#hold(peer)
    const reply = await replying.catch(() => undefined)
    const connections = this.#connectionsWith(peer)
    if (!reply?.agrees || !this.#held.has(peer) || !connections.every(isSpare)) return resume()
    this.#parts.counters.add('trimmed_connections', connections.length)
    for (const connection of connections) abortConnection(connection, new Error('the connection is idle'))
  }

  async #answer(peer: PeerId, { step }: TrimRequest): Promise<TrimReply> {
    if (!this.#canSpare(peer, 1)) return { agrees: false }
    if (step === 'close') this.#hold(peer)
    else await this.#preventRedial(peer)
    return { agrees: true }
  }

  /** `ownCallCount` is the number of open calls that belong to this protocol. */
  #canSpare(peer: PeerId, ownCallCount = 0): boolean {
    const { driver, dialer, needs } = this.#parts
    if (this.#held.has(peer) || driver.openWorkCountOf(peer) > ownCallCount || needs(peer)) return false
    return dialer.knowsAddressOf(peer) && this.#connectionsWith(peer).every(isSpare)
  }

  /** Makes new messages and streams to a peer wait. Returns the function that releases them. */
  #hold(peer: PeerId): () => void {
    const releases = [this.#parts.dialer.hold(peer), this.#parts.driver.hold(peer)]
    const resume = (): void => {
      if (this.#held.get(peer) !== resume) return
      this.#held.delete(peer)
      clearTimeout(timer)
      for (const release of releases) release()
    }
    const timer = setTimeout(resume, HOLD_MS_MAX).unref()
    this.#held.set(peer, resume)
    return resume
  }

  async #preventRedial(peer: PeerId): Promise<void> {
    const { peerStore } = this.#parts.node.libp2p
    const { id, tags } = await peerStore.get(peerIdFromString(peer))
    if (tags.has(REDIAL_TAG)) await peerStore.merge(id, { tags: { [REDIAL_TAG]: undefined } })
  }

  #connectionsWith(peer: PeerId): Connection[] {
    return this.#parts.node.libp2p.getConnections(peerIdFromString(peer))
  }
}

/** Returns whether a connection is easy to replace, and has only the streams that stay open without work. */
function isSpare(connection: Connection): boolean {
  return (
    pathOf(connection) === 'tcp' &&
    connection.streams.every(({ protocol }) => protocol === GRID_PROTOCOL || /^\/(meshsub|ipfs)\//.test(protocol))
  )
}
