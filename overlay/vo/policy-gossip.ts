import { pick, shape, type Env, type PeerId, type Protocol, type ShapeOf, type Wire } from '../env/index.ts'
import { RateLimit } from '../sampling/index.ts'
import { signedPolicyShape, verifyPolicy, POLICY_CHARS_MAX, type SignedPolicy } from './signed-policy.ts'

const message = shape.union({
  /**
   * The sender's policy version, or 0 if it has none. On the wire, `charter` is the policy and `edition` its version.
   */
  have: shape.record({ edition: shape.integer() }),
  charter: shape.record({ charter: signedPolicyShape }),
})
export type PolicyGossipMessage = ShapeOf<typeof message>

export const charterWire: Wire<PolicyGossipMessage> = {
  id: '/roost/charter/1',
  messageBytesMax: 3 * POLICY_CHARS_MAX + 256,
  parse: (value) => message(value, 'message'),
}

export type PolicyGossipEvent =
  | { readonly type: 'newer'; readonly charter: SignedPolicy }
  | { readonly type: 'refused'; readonly peer: PeerId; readonly reason: string }

export type PolicyGossipEnv = Env<PolicyGossipMessage, 'remind', PolicyGossipEvent>

export interface PolicyGossipDependencies {
  /** The peer id form of the authority's key. */
  readonly authority: PeerId
  /** Returns the peers to which this node is already connected. */
  readonly neighbours: () => readonly PeerId[]
}

/** The anti-entropy interval. A shorter one recovers from lost messages sooner. */
export const ANTI_ENTROPY_MS = 10_000

/**
 * Distributes the newest policy to all nodes. A node announces its version when it gets a new policy or a new
 * neighbour. A node that is behind replies with its own version and receives the policy. This is Usenet's flooding
 * (IHAVE, RFC 3977, section 6.3.2), plus anti-entropy for lost messages. A grid without a policy sends nothing.
 */
export class PolicyGossip implements Protocol<PolicyGossipMessage, 'remind', PolicyGossipEvent> {
  readonly #dependencies: PolicyGossipDependencies
  readonly #sendLimit = new RateLimit({ intervalMs: GIVE_MS, burstCount: GIVE_BURST_COUNT })
  #policy: SignedPolicy | undefined

  /** `kept` is the policy stored by a previous run, already verified. */
  constructor(dependencies: PolicyGossipDependencies, kept?: SignedPolicy) {
    this.#dependencies = dependencies
    this.#policy = kept
  }

  get edition(): number {
    return this.#policy?.edition ?? 0
  }

  start(env: PolicyGossipEnv): void {
    this.#announce(this.#dependencies.neighbours(), env)
    env.wakeAfter(env.rng.below(ANTI_ENTROPY_MS), 'remind')
  }

  wake(_timer: 'remind', env: PolicyGossipEnv): void {
    env.wakeAfter(ANTI_ENTROPY_MS, 'remind')
    const neighbour = pick(this.#dependencies.neighbours(), env.rng)
    if (neighbour !== undefined) this.announceVersion(neighbour, env)
  }

  /** Announces this node's policy version to a neighbour. */
  announceVersion(peer: PeerId, env: PolicyGossipEnv): void {
    this.#announce([peer], env)
  }

  /** Adopts and announces a newer policy, which must be verified or signed locally. */
  spread(policy: SignedPolicy, env: PolicyGossipEnv): void {
    this.#policy = policy
    this.#announce(this.#dependencies.neighbours(), env)
  }

  receive(from: PeerId, received: PolicyGossipMessage, env: PolicyGossipEnv): void {
    if (received.type === 'charter') return this.#handlePolicy(from, received.charter, env)
    if (received.edition > this.edition) env.send(from, { type: 'have', edition: this.edition })
    else if (received.edition === this.edition) return
    else if (this.#sendLimit.allows(from, env.nowMs)) env.send(from, { type: 'charter', charter: this.#policy! })
    else env.emit({ type: 'refused', peer: from, reason: 'rate' })
  }

  #handlePolicy(from: PeerId, policy: SignedPolicy, env: PolicyGossipEnv): void {
    if (policy.edition <= this.edition) return
    if (!verifyPolicy(this.#dependencies.authority, policy, env.crypto))
      return env.emit({ type: 'refused', peer: from, reason: 'forged' })
    this.spread(policy, env)
    env.emit({ type: 'newer', charter: policy })
  }

  #announce(peers: readonly PeerId[], env: PolicyGossipEnv): void {
    if (this.#policy) for (const peer of peers) env.send(peer, { type: 'have', edition: this.edition })
  }
}

/**
 * How many copies of the policy a peer may get in a burst, before it is limited to one per `GIVE_MS`. A request is tiny
 * and a policy is large.
 */
const GIVE_BURST_COUNT = 8
const GIVE_MS = 1_000
