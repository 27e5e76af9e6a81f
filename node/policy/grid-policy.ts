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

/** Requests whose answer is remembered: one takes Cedar half a millisecond, and a member who writes many files asks the same for each. */
const DECIDED_COUNT_MAX = 1_024

export interface GridPolicyDependencies {
  readonly vo: Pick<Vo, 'authorityId' | 'signPolicy'>
  readonly network: Pick<Network, 'mount' | 'runtime' | 'connected' | 'onAdmitted' | 'blame'>
  /** On disk when it resolves. */
  readonly keep: (signedPolicy: SignedPolicy) => Promise<void>
  readonly log: Log
}

/** The VO's policy on this node: heard of from others or set here, kept for the next start, and asked by plugins. */
export class GridPolicy implements Omit<Policy, 'demand'> {
  readonly #dependencies: GridPolicyDependencies
  readonly #gossip: PolicyGossip
  readonly #env: PolicyGossipEnv
  readonly #schemas = new Set(['entity Member;'])
  #signedPolicy: SignedPolicy | undefined
  /** Absent where nothing is forbidden. */
  #denialReason: ((request: PolicyRequest) => string | undefined) | undefined
  readonly #mutex = new Mutex()

  /** `kept` is what an earlier life has kept; that of a grid which this node has left is passed over. */
  constructor(dependencies: GridPolicyDependencies, stored: unknown) {
    const { vo, network } = (this.#dependencies = dependencies)
    const signedPolicy = stored === undefined ? undefined : signedPolicyShape(stored, 'charter')
    if (signedPolicy && verifyPolicy(vo.authorityId, signedPolicy, network.runtime.crypto)) this.#apply(signedPolicy)
    this.#gossip = new PolicyGossip({ authority: vo.authorityId, neighbours: () => network.connected() }, this.#signedPolicy)
    this.#env = network.mount(charterWire, this.#gossip, (event) => this.#onEvent(event))
    network.onAdmitted((peer) => this.#gossip.greet(peer, this.#env))
  }

  /** `edition` is 0 where none was ever set; `schema` says what a policy can speak of. */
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
    const what = `the policy of the grid forbids ${action} on ${resource.type.toLowerCase()} ${resource.id}`
    throw new RoostError('DENIED', denialReason === '' ? what : `${what}: ${denialReason}`, {
      hint: '`roost vo policy show` says what is forbidden; it is set on the machine that made the grid',
    })
  }

  /** Has the whole grid go by this text: on this node's disk when it resolves. `POLICY_INVALID`; `DENIED` where the authority is elsewhere. */
  set(policy: string): Promise<void> {
    return this.#mutex.run(async () => {
      const { vo, network, keep } = this.#dependencies
      // By the clock too: an authority whose disk is from a backup has forgotten editions that others hold.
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
    if (event.type === 'refused') return network.blame(event.peer, { protocol: 'charter', reason: event.reason })
    this.#apply(event.charter)
    this.#mutex
      .run(() => keep(event.charter))
      .catch((error: unknown) => log.error({ error }, 'the policy of the grid could not be kept on disk'))
  }

  #apply(signedPolicy: SignedPolicy): void {
    this.#signedPolicy = signedPolicy
    this.#denialReason = signedPolicy.policy === '' ? undefined : createEvaluator(signedPolicy.policy)
    this.#dependencies.log.info({ edition: signedPolicy.edition }, 'going by a policy of the grid')
  }
}

/** The engine is loaded with the first request: most nodes are never asked. What cannot be evaluated, as a policy of a later version, forbids. */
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
