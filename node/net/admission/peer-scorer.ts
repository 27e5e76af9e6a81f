import { PeerScores, RoostError, type Ban, type PeerId } from '../../../overlay/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import type { Admission, Counters } from '../base/index.ts'

/**
 * Counts rejected messages by protocol and reason, scores their senders and enforces bans. Until its ban expires, a
 * peer is disconnected, is not dialed and can use only the join protocol.
 */

/**
 * The maximum number of protocol and reason pairs with their own counter, far more than exist. The rest count as
 * `other`.
 */
const NAMES_COUNT_MAX = 256

export interface PeerScorerDependencies {
  readonly nowMs: () => number
  readonly log: Log
  readonly counters: Counters
  /** Closes all connections to a peer. */
  readonly disconnect: (peer: PeerId, reason: string) => void
}

export class PeerScorer {
  readonly #dependencies: PeerScorerDependencies
  readonly #scores = new PeerScores()
  readonly #refusedCounts = new Map<string, number>()
  #blocked = new Set<PeerId>()

  constructor(dependencies: PeerScorerDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Records a rejected message and bans the peer if necessary. `protocol` and `reason` must never come from the peer.
   */
  penalize(peer: PeerId, protocol: string, reason: string): void {
    const { nowMs, log, counters, disconnect } = this.#dependencies
    this.#count(`refused_${protocol}_${reason}_messages`)
    const ban = this.#scores.note(peer, { protocol, reason }, nowMs())
    if (ban === undefined) return
    counters.add('grid_disconnected_peers')
    const forMs = ban.untilMs - ban.sinceMs
    log.warn({ peer, reason: ban.reason, forMs, strikeCount: ban.strikeCount }, 'peer banned')
    disconnect(peer, `banned: ${ban.reason}`)
  }

  /** Replaces the set of peers that are treated as unreachable. */
  block(peers: readonly PeerId[]): void {
    this.#blocked = new Set(peers)
    for (const peer of peers) this.#dependencies.disconnect(peer, 'blocked')
  }

  isBlocked(peer: PeerId): boolean {
    return this.#blocked.has(peer)
  }

  /** Throws `NOT_ADMITTED`, with the remaining time, if a peer is banned. On the wire, `isCutOff` marks a ban. */
  requireNotBanned(peer: PeerId): void {
    if (this.isBlocked(peer))
      throw new RoostError('PEER_UNREACHABLE', `${peer} is on the other side of a test partition`)
    const nowMs = this.#dependencies.nowMs()
    const ban = this.#scores.banOf(peer, nowMs)
    if (ban === undefined) return
    const seconds = Math.ceil((ban.untilMs - nowMs) / 1_000)
    throw new RoostError('NOT_ADMITTED', `${peer} is banned for ${seconds} more seconds: ${ban.reason}`, {
      hint: 'the ban expires automatically; check that the two nodes are at most one roost version apart',
      data: { isCutOff: true },
    })
  }

  /** Wraps `admission` so that banned peers are rejected before their credentials are checked. */
  before(admission: Admission): Pick<Admission, 'present' | 'check' | 'catchUp' | 'onFailed'> {
    return {
      present: () => admission.present(),
      onFailed: (error) => admission.onFailed?.(error),
      catchUp: async (peer, pull) => admission.catchUp?.(peer, pull),
      check: (peer, presented, pull) => {
        this.requireNotBanned(peer)
        return admission.check(peer, presented, pull)
      },
    }
  }

  cutOffs(): readonly Ban[] {
    return this.#scores.bans(this.#dependencies.nowMs())
  }

  metrics(): Readonly<Record<string, number>> {
    return {
      ...Object.fromEntries(this.#refusedCounts),
      scored_peers_count: this.#scores.count,
      cut_off_peers_count: this.cutOffs().length,
    }
  }

  #count(rawName: string): void {
    const name = rawName.replaceAll(/[^a-z0-9]+/g, '_')
    const isKnown = this.#refusedCounts.has(name) || this.#refusedCounts.size < NAMES_COUNT_MAX
    const counted = isKnown ? name : 'refused_other_messages'
    this.#refusedCounts.set(counted, (this.#refusedCounts.get(counted) ?? 0) + 1)
  }
}

/** Returns a protocol's short name for metrics and ban reasons: `sampling` for `/roost/sampling/1`. */
export function protocolName(wireId: string): string {
  return wireId.split('/').at(-2) || wireId
}
