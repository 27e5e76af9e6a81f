import { setTimeout as sleep } from 'node:timers/promises'
import type { Connection } from '@libp2p/interface'
import { repeat, type Repeating } from '../../../lib/common/index.ts'
import { RoostError, type Log, type PeerId, type Runtime } from '../../../overlay/index.ts'
import type { Gate } from '../admission/index.ts'
import { abortConnection, type Counters } from '../base/index.ts'
import { SUSPECT_TIMEOUT_MS, type Dialer, type Keepalive } from '../connections/index.ts'
import { GRID_PROTOCOL, type Driver } from '../messaging/index.ts'
import { forwarderOf, pathOf, trafficOf } from '../transport/index.ts'
import type { Forwarding } from './forwarding.ts'
import { Silence } from './silence.ts'

/**
 * Moves a peer's traffic to a forwarded connection if the direct link breaks, and back once it works again. The failure
 * detector does not report such a link, because its indirect probes succeed.
 *
 * A silent connection is closed only after the peer has answered on another one. An overloaded or sleeping peer answers
 * on neither, and is left to `Keepalive`. The peer never sees the closure, so it tests its own end when a detour arrives.
 */

const ROUND_MS = 1_000
/** How long a silent connection may still recover after the detour is ready. It covers the peer's own ping. */
const GRACE_MS = 2_000
/** The range of the pause between direct dials. It is a quarter of the detour's age, so a short outage ends soon. */
const REDIAL_MS_MIN = 5_000
const REDIAL_MS_MAX = 60_000
const REDIAL_AGE_SHARE = 0.25
/** How long a direct connection must have lasted before the detour closes. */
const STABLE_MS = 10_000
/** The libp2p protocols whose streams stay open without work. */
const BACKGROUND_PROTOCOL = /^\/(meshsub|ipfs)\//

export interface DetoursDependencies {
  readonly gate: Gate
  readonly dialer: Dialer
  readonly driver: Driver
  readonly forwarding: Forwarding
  readonly keepalive: Keepalive
  readonly runtime: Runtime
  readonly counters: Counters
  readonly log: Log
}

export class Detours {
  readonly #parts: DetoursDependencies
  /** The state of each direct connection. */
  readonly #silences = new WeakMap<Connection, Silence>()
  /** When each connection was admitted, and when its peer was last dialed directly. */
  readonly #times = new WeakMap<Connection, { readonly admittedMs: number; redialedMs: number }>()
  /** The connections that are being replaced. */
  readonly #replacing = new WeakSet<Connection>()
  #rounds: Repeating | undefined

  constructor(parts: DetoursDependencies) {
    this.#parts = parts
  }

  start(): void {
    const { gate, runtime } = this.#parts
    gate.onConnection((connection) => {
      this.#times.set(connection, { admittedMs: runtime.nowMs, redialedMs: runtime.nowMs })
      if (connection.direct) this.#silences.set(connection, new Silence(trafficOf(connection)))
      else if (connection.direction === 'inbound') this.#pingDirect(connection.remotePeer.toString())
    })
    this.#rounds = repeat(() => this.#round(), ROUND_MS)
  }

  stop(): void {
    this.#rounds?.stop()
  }

  /** Implements `Links.check`. */
  check(peer: PeerId): void {
    const { gate, dialer, log } = this.#parts
    if (gate.connectionTo(peer)) this.#pingDirect(peer)
    else dialer.connect(peer).catch((err: unknown) => log.debug({ peer, err }, 'the link check found no path'))
  }

  #round(): void {
    for (const connection of this.#parts.gate.connections()) {
      const verdict = this.#silences.get(connection)?.check(trafficOf(connection), () => this.#isReplyDue(connection))
      if (verdict === 'doubtful') this.#pingDirect(connection.remotePeer.toString())
      else if (verdict === 'silent') void this.#replace(connection)
      else if (!connection.direct) this.#returnToDirect(connection)
    }
  }

  #isReplyDue({ remotePeer, streams }: Connection): boolean {
    return (
      this.#parts.driver.openWorkCountOf(remotePeer.toString()) > 0 ||
      streams.some(
        ({ direction, protocol }) =>
          direction === 'outbound' && protocol !== GRID_PROTOCOL && !BACKGROUND_PROTOCOL.test(protocol),
      )
    )
  }

  /** Two nodes that dialed each other at once have two connections, and a broken link silences both. */
  #pingDirect(peer: PeerId): void {
    const { keepalive, counters } = this.#parts
    for (const connection of this.#directTo(peer)) {
      this.#silences.get(connection)?.notePing(trafficOf(connection))
      counters.add('detour_pings')
      void keepalive.answers(connection, SUSPECT_TIMEOUT_MS)
    }
  }

  /** Closes a silent connection if its peer answers through a third node. Never rejects. */
  async #replace(connection: Connection): Promise<void> {
    if (this.#replacing.has(connection)) return
    this.#replacing.add(connection)
    const { forwarding, keepalive, counters, log } = this.#parts
    const peer = connection.remotePeer.toString()
    try {
      const detour = await forwarding.detourTo(peer)
      if (detour === undefined) return
      await sleep(GRACE_MS, undefined, { ref: false })
      // An older detour may have broken too. Once it is closed, a later round opens another.
      if (!(await keepalive.answers(detour, SUSPECT_TIMEOUT_MS))) return await keepalive.ping([detour], GRACE_MS)
      if (connection.status !== 'open' || !this.#silences.get(connection)?.isSilent(trafficOf(connection))) return
      counters.add('detour_replaced_connections')
      log.info({ peer, via: forwarderOf(detour) }, 'the direct link is silent; continuing through another node')
      abortConnection(connection, new RoostError('CONNECTION_LOST', 'the direct link is silent'))
    } finally {
      this.#replacing.delete(connection)
    }
  }

  /** Redials the peer of a forwarded connection now and then, and closes that connection once it is not needed. */
  #returnToDirect(detour: Connection): void {
    const { gate, dialer, runtime, counters } = this.#parts
    const [times, via] = [this.#times.get(detour), forwarderOf(detour)]
    const forwarder = via === undefined ? undefined : gate.connectionTo(via)
    // If the forwarder itself takes a proxy or a URL to reach, the detour is the normal path.
    if (times === undefined || forwarder === undefined || ['websocket', 'proxy'].includes(pathOf(forwarder))) return
    const peer = detour.remotePeer.toString()
    const direct = this.#directTo(peer)
    if (direct.length > 0) return this.#closeIfSpare(detour, direct)
    const pauseMs = Math.max(REDIAL_MS_MIN, (runtime.nowMs - times.admittedMs) * REDIAL_AGE_SHARE)
    if (runtime.nowMs - times.redialedMs < Math.min(pauseMs, REDIAL_MS_MAX)) return
    times.redialedMs = Infinity
    void dialer.upgradeToDirect(peer).then((isDirect) => {
      times.redialedMs = runtime.nowMs
      if (isDirect) counters.add('reach_straightened_connections')
    })
  }

  #closeIfSpare(detour: Connection, direct: readonly Connection[]): void {
    const { nowMs } = this.#parts.runtime
    const isStable = (connection: Connection): boolean =>
      nowMs - (this.#times.get(connection)?.admittedMs ?? nowMs) >= STABLE_MS
    const isWorking = (connection: Connection): boolean =>
      !this.#replacing.has(connection) && this.#silences.get(connection)?.isSilent(trafficOf(connection)) === false
    if (!isStable(detour) || !direct.some(isStable) || !direct.every(isWorking)) return
    if (detour.streams.every(({ protocol }) => BACKGROUND_PROTOCOL.test(protocol)))
      abortConnection(detour, new Error('the direct link works again'))
  }

  #directTo(peer: PeerId): Connection[] {
    return this.#parts.gate.connections().filter(({ direct, remotePeer }) => direct && remotePeer.toString() === peer)
  }
}
