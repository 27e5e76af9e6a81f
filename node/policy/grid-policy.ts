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
  readonly vo: Pick<Vo, 'authorityId' | 'signPolicy' | 'isAuthority' | 'roster' | 'admin' | 'requireAccess'>
  readonly network: Pick<Network, 'mount' | 'runtime' | 'connected' | 'onAdmitted' | 'penalize'>
  /** Saves the signed policy durably. */
  readonly keep: (signedPolicy: SignedPolicy) => Promise<void>
  readonly log: Log
}

/**
 * This node's copy of the grid policy, which plugins consult. Admins set it in the roster. Daemons of the first release
 * know only a policy that the authority has signed, so the first machine keeps the two equal.
 */
export class GridPolicy implements Omit<Policy, 'demand'> {
  readonly #dependencies: GridPolicyDependencies
  readonly #gossip: PolicyGossip
  readonly #env: PolicyGossipEnv
  readonly #schemas = new Set(['entity Member;'])
  #signedPolicy: SignedPolicy | undefined
  #current = { edition: 0, text: '' }
  /** Returns the reason for denying a request. Undefined if the policy is empty. */
  #denialReason: ((request: PolicyRequest) => string | undefined) | undefined
  readonly #mutex = new Mutex()

  /** Starts with the policy saved by the previous run, unless it belongs to a grid that this node has left. */
  constructor(dependencies: GridPolicyDependencies, stored: unknown) {
    const { vo, network } = (this.#dependencies = dependencies)
    const signedPolicy = stored === undefined ? undefined : signedPolicyShape(stored, 'charter')
    if (signedPolicy && verifyPolicy(vo.authorityId, signedPolicy, network.runtime.crypto))
      this.#signedPolicy = signedPolicy
    this.#gossip = new PolicyGossip(
      { authority: vo.authorityId, neighbours: () => network.connected() },
      this.#signedPolicy,
    )
    this.#env = network.mount(charterWire, this.#gossip, (event) => this.#onEvent(event))
    network.onAdmitted((peer) => this.#gossip.announceVersion(peer, this.#env))
    vo.roster.watch(() => this.#update())
    this.#update()
  }

  /**
   * Returns the policy, its version (`edition`, 0 if none was ever set) and the schema that policies are validated
   * against.
   */
  report(): { edition: number; text: string; schema: string } {
    return { ...this.#current, schema: this.#schema }
  }

  declare(schema: string): void {
    this.#schemas.add(schema.trim())
  }

  authorize(request: PolicyRequest): void {
    this.#dependencies.vo.requireAccess(request.member, request.resource)
    const denialReason = this.#denialReason?.(request)
    if (denialReason === undefined) return
    const { action, resource } = request
    const what = `the grid policy forbids ${action} on ${resource.type.toLowerCase()} ${resource.id}`
    throw new RoostError('DENIED', denialReason === '' ? what : `${what}: ${denialReason}`, {
      hint: 'see `roost vo policy show`; admins set the policy',
    })
  }

  /** Signs, saves and gossips a new policy. Throws `POLICY_INVALID`, or `DENIED` if this node's user is not an admin. */
  async set(policy: string): Promise<void> {
    if (policy !== '') new CedarPolicy(policy).validate(this.#schema)
    await this.#dependencies.vo.admin.setPolicy(this.#nextEdition(), policy)
  }

  /** Also uses the clock, because a node restored from a backup does not know the latest version. */
  #nextEdition(): number {
    return Math.max(this.#current.edition + 1, Math.floor(this.#dependencies.network.runtime.wallMs))
  }

  get #schema(): string {
    return [...this.#schemas].join('\n\n')
  }

  #onEvent(event: PolicyGossipEvent): void {
    const { network } = this.#dependencies
    if (event.type === 'refused') return network.penalize(event.peer, { protocol: 'charter', reason: event.reason })
    this.#keep(event.charter)
    this.#update()
  }

  #keep(signedPolicy: SignedPolicy): void {
    this.#signedPolicy = signedPolicy
    this.#inBackground(() => this.#dependencies.keep(signedPolicy))
  }

  #update(): void {
    const { vo, log } = this.#dependencies
    const signed = vo.admin.isFounderInCharge ? this.#signedPolicy : undefined
    const { edition, text } = vo.roster.view.policy ?? { edition: signed?.edition ?? 0, text: signed?.policy ?? '' }
    if (edition === this.#current.edition && text === this.#current.text) return
    this.#current = { edition, text }
    this.#denialReason = text === '' ? undefined : createEvaluator(text)
    log.info({ edition }, 'grid policy applied')
    if (vo.isAuthority) this.#inBackground(() => this.#mirror())
  }

  /** Copies a policy of the first release into the roster, or the roster's policy to daemons of the first release. */
  async #mirror(): Promise<void> {
    const { vo } = this.#dependencies
    const { edition, text } = this.#current
    if (edition > 0 && !vo.roster.view.policy && vo.admin.canSign) await vo.admin.setPolicy(edition, text)
    if (text === (this.#signedPolicy?.policy ?? '')) return
    const signedPolicy = vo.signPolicy({ edition: Math.max(edition, this.#gossip.edition + 1), policy: text })
    if (!signedPolicy) return
    this.#keep(signedPolicy)
    this.#gossip.spread(signedPolicy, this.#env)
  }

  #inBackground(save: () => Promise<void>): void {
    this.#mutex
      .run(save)
      .catch((error: unknown) => this.#dependencies.log.error({ error }, 'failed to save the grid policy'))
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
