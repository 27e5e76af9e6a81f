import {
  asRoostError,
  PolicyGossip,
  signedPolicyShape,
  charterWire,
  verifyPolicy,
  Mutex,
  RoostError,
  type SignedPolicy,
  type PolicyGossipEnv,
  type PolicyGossipEvent,
  type Log,
  type Policy,
  type PolicyRequest,
} from '../../overlay/index.ts'
import { BoundedCache } from '../keys/index.ts'
import type { Network } from '../net/index.ts'
import type { Vo } from '../vo/index.ts'
import { CedarPolicy } from './cedar.ts'

/** The number of cached decisions. Cedar takes 0.5 ms per request, and writing many files repeats the same request. */
const DECIDED_COUNT_MAX = 1_024

export interface GridPolicyDependencies {
  readonly vo: Pick<Vo, 'authorityId' | 'signPolicy'>
  readonly network: Pick<Network, 'mount' | 'runtime' | 'connected' | 'onAdmitted' | 'penalize'>
  /** Saves the signed policy durably. */
  readonly keep: (signedPolicy: SignedPolicy) => Promise<void>
  readonly log: Log
}

/**
 * This node's copy of the grid policy. It is set locally or received by gossip, persisted, and consulted by plugins.
 */
export class GridPolicy implements Omit<Policy, 'demand'> {
  readonly #dependencies: GridPolicyDependencies
  readonly #gossip: PolicyGossip
  readonly #env: PolicyGossipEnv
  readonly #schemas = new Set(['entity Member;'])
  #signedPolicy: SignedPolicy | undefined
  /** Returns the reason for denying a request. Undefined if the policy is empty. */
  #denialReason: ((request: PolicyRequest) => string | undefined) | undefined
  readonly #mutex = new Mutex()

  /** Starts with the policy saved by the previous run, unless it belongs to a grid that this node has left. */
  constructor(dependencies: GridPolicyDependencies, stored: unknown) {
    const { vo, network } = (this.#dependencies = dependencies)
    const signedPolicy = stored === undefined ? undefined : signedPolicyShape(stored, 'charter')
    if (signedPolicy && verifyPolicy(vo.authorityId, signedPolicy, network.runtime.crypto)) this.#apply(signedPolicy)
    this.#gossip = new PolicyGossip(
      { authority: vo.authorityId, neighbours: () => network.connected() },
      this.#signedPolicy,
    )
    this.#env = network.mount(charterWire, this.#gossip, (event) => this.#onEvent(event))
    network.onAdmitted((peer) => this.#gossip.announceVersion(peer, this.#env))
  }

  /**
   * Returns the policy, its version (`edition`, 0 if none was ever set) and the schema that policies are validated
   * against.
   */
  report(): { edition: number; text: string; schema: string } {
    return { edition: this.#signedPolicy?.edition ?? 0, text: this.#signedPolicy?.policy ?? '', schema: this.#schema }
  }

  declare(schema: string): void {
    this.#schemas.add(schema.trim())
  }

  authorize(request: PolicyRequest): void {
    const denialReason = this.#denialReason?.(request)
    if (denialReason === undefined) return
    const { action, resource } = request
    const what = `the grid policy forbids ${action} on ${resource.type.toLowerCase()} ${resource.id}`
    throw new RoostError('DENIED', denialReason === '' ? what : `${what}: ${denialReason}`, {
      hint: 'see `roost vo policy show`; the policy is set on the machine that created the grid',
    })
  }

  /**
   * Signs, saves and gossips a new policy. Throws `POLICY_INVALID`, or `DENIED` if this node does not hold the
   * authority.
   */
  set(policy: string): Promise<void> {
    return this.#mutex.run(async () => {
      const { vo, network, keep } = this.#dependencies
      // Also use the clock, because an authority restored from a backup does not know the latest version.
      const edition = Math.max(this.#gossip.edition + 1, Math.floor(network.runtime.wallMs))
      const signedPolicy = vo.signPolicy({ edition, policy })
      if (policy !== '') new CedarPolicy(policy).validate(this.#schema)
      await keep(signedPolicy)
      this.#apply(signedPolicy)
      this.#gossip.spread(signedPolicy, this.#env)
    })
  }

  get #schema(): string {
    return [...this.#schemas].join('\n\n')
  }

  #onEvent(event: PolicyGossipEvent): void {
    const { network, keep, log } = this.#dependencies
    if (event.type === 'refused') return network.penalize(event.peer, { protocol: 'charter', reason: event.reason })
    this.#apply(event.charter)
    this.#mutex
      .run(() => keep(event.charter))
      .catch((error: unknown) => log.error({ error }, 'failed to save the grid policy'))
  }

  #apply(signedPolicy: SignedPolicy): void {
    this.#signedPolicy = signedPolicy
    this.#denialReason = signedPolicy.policy === '' ? undefined : createEvaluator(signedPolicy.policy)
    this.#dependencies.log.info({ edition: signedPolicy.edition }, 'grid policy applied')
  }
}

/**
 * Returns a caching evaluator. The engine loads on the first request, which most nodes never get. A policy that cannot
 * be evaluated, such as one from a newer roost, denies everything.
 */
function createEvaluator(text: string): (request: PolicyRequest) => string | undefined {
  const decided = new BoundedCache<string, { readonly denialReason: string | undefined }>(DECIDED_COUNT_MAX)
  let policy: CedarPolicy | undefined
  let fault: string | undefined
  return (request) => {
    if (fault !== undefined) return fault
    try {
      const key = JSON.stringify(request)
      const decision = decided.get(key) ?? { denialReason: (policy ??= new CedarPolicy(text)).denialReason(request) }
      decided.set(key, decision)
      return decision.denialReason
    } catch (thrown) {
      return (fault = `this node cannot evaluate it: ${asRoostError(thrown).message}`)
    }
  }
}
