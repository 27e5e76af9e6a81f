import { BoundedMap, shuffle, type NodeInfo, type PeerId, type Runtime } from '../../../overlay/index.ts'

/** The number of forwarders per attempt. They are drawn at random, so later attempts try others. */
export const DETOUR_FORWARDERS_COUNT_MAX = 3
/** The pause after a failed attempt. It limits the requests about a member that has died but is still listed as up. */
export const MEMBER_RETRY_MS = 2_000
/** The pause for an unlisted peer, such as one of another cell, whose death this node may never learn. */
export const UNLISTED_RETRY_MS = 15_000
/** The maximum number of failures remembered. The oldest is evicted. */
const FAILURES_COUNT_MAX = 1_024

/** A peer with a direct connection. */
export interface Neighbour {
  readonly peer: PeerId
  /** Whether this node dialed it, which shows that it is not a client. */
  readonly isDialed: boolean
}

/**
 * Decides whether to look for a way around a broken link, and through which nodes. SWIM's indirect probes keep a member
 * alive as long as other nodes reach it, so a member that is dead or has left gets no detour.
 */
export class DetourChoice {
  readonly #runtime: Pick<Runtime, 'nowMs' | 'rng'>
  readonly #failedMs = new BoundedMap<PeerId, number>(FAILURES_COUNT_MAX)
  /** The forwarder of the last detour. If two sites have lost each other, it probably reaches the next peer too. */
  #proven: PeerId | undefined

  constructor(runtime: Pick<Runtime, 'nowMs' | 'rng'>) {
    this.#runtime = runtime
  }

  /** Returns the nodes to ask for a connection to `target`, best first. Returns none if no attempt is due. */
  choose(
    target: PeerId,
    members: readonly Pick<NodeInfo, 'id' | 'state'>[],
    neighbours: readonly Neighbour[],
  ): PeerId[] {
    const { nowMs, rng } = this.#runtime
    const states = new Map(members.map(({ id, state }) => [id, state]))
    const state = states.get(target)
    if (state === 'dead' || state === 'left') return []
    const pauseMs = state === undefined ? UNLISTED_RETRY_MS : MEMBER_RETRY_MS
    if (nowMs - (this.#failedMs.get(target) ?? -Infinity) < pauseMs) return []
    const able = neighbours
      .filter(({ peer, isDialed }) => peer !== target && (states.has(peer) ? states.get(peer) === 'alive' : isDialed))
      .map(({ peer }) => peer)
    return shuffle([...new Set(able)], rng)
      .sort((one, other) => Number(other === this.#proven) - Number(one === this.#proven))
      .slice(0, DETOUR_FORWARDERS_COUNT_MAX)
  }

  noteSuccess(forwarder: PeerId | undefined): void {
    this.#proven = forwarder
  }

  noteFailure(target: PeerId): void {
    this.#failedMs.renew(target, this.#runtime.nowMs)
  }
}
