import { isIP } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { RoostError, type CallEnv, type Log, type PeerId, type Runtime } from '../../../overlay/index.ts'
import { SETUP_TIMEOUT_MS, tcpAddress, type Counters } from '../base/index.ts'
import { holePunchWire, type PunchMessage } from '../hole-punch.ts'
import type { Driver } from '../messaging/index.ts'
import { mapPort, type MappedPort, type MappingDependencies } from './punch-socket.ts'

/**
 * TCP hole punching. Two nodes that are connected only through a relay each learn how their NAT maps a local port,
 * exchange the results, and connect to each other from those ports at the same moment. Each NAT takes the incoming SYN
 * for part of its own machine's connection. This fails if a NAT picks a new external port for each destination.
 *
 * The node with the smaller id starts. libp2p's DCUtR is not used, because it ignores private addresses and expects the
 * transport to dial from its listening port.
 */

/** The delay before the first attempt, in which an ordinary dial may succeed. It triples after each attempt. */
const DELAY_MS_MIN = 2_000
const DELAY_MS_MAX = 3_600_000
/** The maximum number of concurrent attempts, each with a different peer. */
const PUNCHES_COUNT_MAX = 4

export interface HolePuncherDependencies extends MappingDependencies {
  readonly driver: Driver
  readonly runtime: Runtime
  readonly counters: Counters
  readonly log: Log
}

export class HolePuncher {
  readonly #parts: HolePuncherDependencies
  readonly #calls: CallEnv<PunchMessage, PunchMessage>
  /** The next attempt for each peer that is connected only through a relay. */
  readonly #schedule = new Map<PeerId, { readonly atMs: number; readonly delayMs: number }>()
  readonly #active = new Set<PeerId>()

  constructor(parts: HolePuncherDependencies) {
    this.#parts = parts
    this.#calls = parts.driver.serve(holePunchWire, { answer: (peer, theirs) => this.#answer(peer, theirs) })
  }

  /** Starts the attempts that are due. Call it periodically. */
  tick(): void {
    const { self, nowMs } = this.#parts.runtime
    const connections = this.#parts.gate.connections()
    const relayed = new Set(connections.flatMap(({ direct, remotePeer }) => (direct ? [] : remotePeer.toString())))
    for (const { direct, remotePeer } of connections) if (direct) relayed.delete(remotePeer.toString())
    for (const peer of this.#schedule.keys()) if (!relayed.has(peer)) this.#schedule.delete(peer)
    for (const peer of relayed) {
      const next = this.#schedule.get(peer)
      if (peer < self || (next && (nowMs < next.atMs || this.#isBusy(peer)))) continue
      const delayMs = next ? Math.min(3 * next.delayMs, DELAY_MS_MAX) : DELAY_MS_MIN
      this.#schedule.set(peer, { atMs: nowMs + delayMs, delayMs })
      if (next) void this.#attempt(peer, undefined, (port) => this.#initiate(peer, port))
    }
  }

  async #initiate(peer: PeerId, port: MappedPort): Promise<void> {
    const { node, gate } = this.#parts
    const theirs = await this.#calls.call(peer, port.external, { timeoutMs: SETUP_TIMEOUT_MS })
    const stream = await port.connect(theirs)
    await gate.admitted(await node.transport.initiate({ stream, path: 'punched' }, `${tcpAddress(theirs)}/p2p/${peer}`))
  }

  async #answer(peer: PeerId, theirs: PunchMessage): Promise<PunchMessage> {
    const { node, gate, runtime } = this.#parts
    const relayed = gate.connectionTo(peer)
    if (relayed?.direct !== false || this.#isBusy(peer)) throw new RoostError('BUSY', 'cannot punch a hole now')
    const reply = Promise.withResolvers<PunchMessage>()
    void this.#attempt(peer, isIP(theirs.host), async (port) => {
      const signal = node.transport.deadline()
      const startMs = runtime.nowMs
      // Opening a stream takes one round trip.
      const ping = await relayed.newStream('/ipfs/ping/1.0.0', { signal, runOnLimitedConnection: true })
      ping.close({ signal }).catch(() => {})
      reply.resolve(port.external)
      // The peer connects as soon as it has the reply.
      await sleep((runtime.nowMs - startMs) / 2)
      await node.transport.accept(
        { stream: await port.connect(theirs), path: 'punched' },
        `${tcpAddress(theirs)}/p2p/${peer}`,
      )
    }).then(() => reply.reject(new RoostError('ADDRESS_UNAVAILABLE', 'this node cannot punch a hole')))
    return reply.promise
  }

  /** Runs one side of an attempt, and records the outcome. Never rejects. */
  async #attempt(peer: PeerId, family: number | undefined, punch: (port: MappedPort) => Promise<void>): Promise<void> {
    const { counters, log } = this.#parts
    this.#active.add(peer)
    try {
      const port = await mapPort(this.#parts, family)
      await punch(port).finally(() => port.close())
      counters.add('reach_punched_connections')
      log.info({ peer }, 'connected directly by hole punching')
    } catch (thrown) {
      counters.add('reach_failed_punches')
      log.debug({ peer, err: thrown }, 'hole punching failed; keeping the relayed connection')
    } finally {
      this.#active.delete(peer)
    }
  }

  #isBusy(peer: PeerId): boolean {
    return this.#active.has(peer) || this.#active.size >= PUNCHES_COUNT_MAX
  }
}
