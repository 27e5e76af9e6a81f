import { pick, sample, shape, type Env, type PeerId, type Protocol, type ShapeOf, type Wire } from '../env/index.ts'
import { RateLimit } from '../sampling/index.ts'
import { PAGE_BYTES, ROSTER_MESSAGE_BYTES_MAX, rosterPage, rosterPageShape, rosterPullShape } from './pull.ts'
import type { Roster } from './roster.ts'
import { bytesOf, type RosterStatement } from './statement.ts'

const message = shape.union({
  digest: shape.record({ digest: shape.text(43), isReply: shape.boolean }),
  pull: rosterPullShape,
  page: rosterPageShape,
  /** Statements that the sender has just learned. */
  push: rosterPageShape,
})
export type RosterMessage = ShapeOf<typeof message>

export const rosterWire: Wire<RosterMessage> = {
  id: '/roost/roster/1',
  messageBytesMax: ROSTER_MESSAGE_BYTES_MAX,
  parse: (value) => message(value, 'message'),
}

export interface RosterRefusal {
  readonly peer: PeerId
  readonly reason: 'forged' | 'rate'
}
type GossipEnv = Env<RosterMessage, 'round', RosterRefusal>

/** The anti-entropy interval. A shorter one recovers from lost messages sooner. */
export const ROSTER_ROUND_MS = 10_000
/**
 * The number of neighbours to which a node forwards admissions. Flooding them would cost n² messages per join, and a
 * node that misses one fetches it when the newcomer connects.
 */
const ADMISSION_FANOUT = 8

/**
 * Keeps rosters equal. A node floods new statements to its neighbours, and compares digests with one neighbour per
 * round to repair what flooding missed (push-pull anti-entropy).
 */
export class RosterGossip implements Protocol<RosterMessage, 'round', RosterRefusal> {
  readonly #roster: Roster
  readonly #neighbours: () => readonly PeerId[]
  readonly #successors: () => readonly PeerId[]
  /** Limits pages per peer, because a pull is much smaller than its answer. */
  readonly #pageLimit = new RateLimit({ intervalMs: 100, burstCount: 256 })

  /** `successors` returns this node's ring successors, if it has any; see `Neighbours`. */
  constructor(roster: Roster, neighbours: () => readonly PeerId[], successors: () => readonly PeerId[] = () => []) {
    this.#successors = successors
    this.#roster = roster
    this.#neighbours = neighbours
  }

  start(env: GossipEnv): void {
    this.#roster.watch((added) => this.#flood(added, env))
    env.wakeAfter(env.rng.below(ROSTER_ROUND_MS), 'round')
  }

  wake(_timer: 'round', env: GossipEnv): void {
    env.wakeAfter(ROSTER_ROUND_MS, 'round')
    const peer = pick(this.#peers(), env.rng)
    if (peer !== undefined) this.compareWith(peer, env)
  }

  compareWith(peer: PeerId, env: GossipEnv, isReply = false): void {
    env.send(peer, { type: 'digest', digest: this.#roster.summary.digest, isReply })
  }

  receive(from: PeerId, received: RosterMessage, env: GossipEnv): void {
    if (this.#isRevoked(from)) return
    if (received.type === 'digest') {
      if (received.digest === this.#roster.summary.digest) return
      this.#pull(from, 0, env)
      if (!received.isReply) this.compareWith(from, env, true)
    } else if (received.type === 'pull') {
      if (!this.#pageLimit.allows(from, env.nowMs)) return env.emit({ peer: from, reason: 'rate' })
      env.send(from, { type: 'page', ...rosterPage(this.#roster, from, received) })
    } else {
      const { isForged, hasGaps } = this.#roster.merge(received.statements)
      if (isForged) env.emit({ peer: from, reason: 'forged' })
      else if (received.next !== undefined) this.#pull(from, received.next, env)
      else if (hasGaps && received.type === 'push') this.#pull(from, 0, env)
    }
  }

  #flood(statements: readonly RosterStatement[], env: GossipEnv): void {
    const fits = statements.reduce((sum, statement) => sum + bytesOf(statement), 0) <= PAGE_BYTES
    const peers = this.#peers()
    const isLimited = peers.length > ADMISSION_FANOUT && statements.every(({ kind }) => kind === 'admit')
    for (const peer of isLimited ? this.#pickForAdmissions(peers, env) : peers)
      if (fits) env.send(peer, { type: 'push', statements })
      else this.compareWith(peer, env, true)
  }

  /** Prefers the successors, which reach every node with fewer messages than random peers do. */
  #pickForAdmissions(peers: readonly PeerId[], env: GossipEnv): PeerId[] {
    const successors = this.#successors().filter((peer) => peers.includes(peer))
    return successors.length > 1 ? successors : sample(peers, ADMISSION_FANOUT, env.rng)
  }

  #pull(peer: PeerId, from: number, env: GossipEnv): void {
    env.send(peer, { type: 'pull', buckets: this.#roster.summary.buckets, from })
  }

  #peers(): PeerId[] {
    return this.#neighbours().filter((peer) => !this.#isRevoked(peer))
  }

  /** A dissolution revokes every node, but must still reach them. */
  #isRevoked(peer: PeerId): boolean {
    const { view } = this.#roster
    return !view.isDissolved && view.standingOf('node', peer) === 'revoked'
  }
}
