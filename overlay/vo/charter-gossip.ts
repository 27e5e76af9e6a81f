import { pick, shape, type Env, type PeerId, type Protocol, type ShapeOf, type Wire } from '../env/index.ts'
import { RateLimit } from '../sampling/index.ts'
import { charterShape, isCharterOf, POLICY_CHARS_MAX, type Charter } from './charter.ts'

const message = shape.union({
  /**
   * The sender's policy version, or 0 if it has none. On the wire, `charter` is the policy and `edition` its version.
   */
  have: shape.record({ edition: shape.integer() }),
  charter: shape.record({ charter: charterShape }),
})
export type CharterMessage = ShapeOf<typeof message>

export const charterWire: Wire<CharterMessage> = {
  id: '/roost/charter/1',
  messageBytesMax: 3 * POLICY_CHARS_MAX + 256,
  parse: (value) => message(value, 'message'),
}

export type CharterEvent =
  | { readonly type: 'newer'; readonly charter: Charter }
  | { readonly type: 'refused'; readonly peer: PeerId; readonly reason: string }

export type CharterEnv = Env<CharterMessage, 'remind', CharterEvent>

export interface CharterGossipDependencies {
  /** The peer id form of the authority's key. */
  readonly authority: PeerId
  /** Returns the peers to which this node is already connected. */
  readonly neighbours: () => readonly PeerId[]
}

/** The anti-entropy interval. A shorter one recovers from lost messages sooner. */
export const REMIND_MS = 10_000

/**
 * Distributes the newest policy to all nodes. A node announces its version when it gets a new policy or a new
 * neighbour. A node that is behind replies with its own version and receives the policy. This is Usenet's flooding
 * (IHAVE, RFC 3977, section 6.3.2), plus anti-entropy for lost messages. A grid without a policy sends nothing.
 */
export class CharterGossip implements Protocol<CharterMessage, 'remind', CharterEvent> {
  readonly #dependencies: CharterGossipDependencies
  readonly #given = new RateLimit({ intervalMs: GIVE_MS, burstCount: GIVE_BURST_COUNT })
  #charter: Charter | undefined

  /** `kept` is the policy stored by a previous run, already verified. */
  constructor(dependencies: CharterGossipDependencies, kept?: Charter) {
    this.#dependencies = dependencies
    this.#charter = kept
  }

  get edition(): number {
    return this.#charter?.edition ?? 0
  }

  start(env: CharterEnv): void {
    this.#tell(this.#dependencies.neighbours(), env)
    env.wakeAfter(env.rng.below(REMIND_MS), 'remind')
  }

  wake(_timer: 'remind', env: CharterEnv): void {
    env.wakeAfter(REMIND_MS, 'remind')
    const neighbour = pick(this.#dependencies.neighbours(), env.rng)
    if (neighbour !== undefined) this.greet(neighbour, env)
  }

  /** Announces this node's policy version to a neighbour. */
  greet(peer: PeerId, env: CharterEnv): void {
    this.#tell([peer], env)
  }

  /** Adopts and announces a newer policy, which must be verified or signed locally. */
  spread(charter: Charter, env: CharterEnv): void {
    this.#charter = charter
    this.#tell(this.#dependencies.neighbours(), env)
  }

  receive(from: PeerId, said: CharterMessage, env: CharterEnv): void {
    if (said.type === 'charter') return this.#take(from, said.charter, env)
    if (said.edition > this.edition) env.send(from, { type: 'have', edition: this.edition })
    else if (said.edition === this.edition) return
    else if (this.#given.allows(from, env.nowMs)) env.send(from, { type: 'charter', charter: this.#charter! })
    else env.emit({ type: 'refused', peer: from, reason: 'rate' })
  }

  #take(from: PeerId, charter: Charter, env: CharterEnv): void {
    if (charter.edition <= this.edition) return
    if (!isCharterOf(this.#dependencies.authority, charter, env.crypto))
      return env.emit({ type: 'refused', peer: from, reason: 'forged' })
    this.spread(charter, env)
    env.emit({ type: 'newer', charter })
  }

  #tell(peers: readonly PeerId[], env: CharterEnv): void {
    if (this.#charter) for (const peer of peers) env.send(peer, { type: 'have', edition: this.edition })
  }
}

/** A request is tiny and a policy is large, so each peer gets a burst of this many, then one per `GIVE_MS`. */
const GIVE_BURST_COUNT = 8
const GIVE_MS = 1_000
