import type { PolicyOptions } from '../api/index.ts'
import {
  PolicyGossip,
  signedPolicyShape,
  charterWire,
  verifyPolicy,
  Mutex,
  policyDenied,
  RoostError,
  TICKET_MS_DEFAULT,
  type PeerId,
  type SignedPolicy,
  type PolicyGossipEnv,
  type PolicyGossipEvent,
  type Log,
  type Policy,
  type PolicyRequest,
} from '../../overlay/index.ts'
import type { MemberProfile } from '../../overlay/contract/index.ts'
import type { Network } from '../net/index.ts'
import type { TicketTerms, Vo } from '../vo/index.ts'
import { ActiveRules } from './active-rules.ts'
import type { NodeProfile } from './entities.ts'
import { legacyTextOf } from './legacy-text.ts'
import { requireNoMistakes, reviewPolicy, type ReviewedPolicy } from './review.ts'
import { gridSchemas, type PolicySchemas } from './schema.ts'

export interface GridPolicyDependencies {
  readonly vo: Pick<
    Vo,
    'authorityId' | 'signPolicy' | 'isAuthority' | 'roster' | 'members' | 'joins' | 'admin' | 'requireAccess'
  >
  readonly network: Pick<Network, 'mount' | 'runtime' | 'connected' | 'onAdmitted' | 'penalize'>
  /** Saves the signed policy durably. */
  readonly keep: (signedPolicy: SignedPolicy) => Promise<void>
  readonly log: Log
}

/**
 * This node's copy of the grid policy, which plugins consult. Admins set it in the roster. Daemons of the first release
 * know only a policy that the authority has signed, so the first machine translates it for them.
 */
export class GridPolicy implements Omit<Policy, 'demand'> {
  readonly #dependencies: GridPolicyDependencies
  readonly #gossip: PolicyGossip
  readonly #env: PolicyGossipEnv
  readonly #declared = new Set<string>()
  #signedPolicy: SignedPolicy | undefined
  #edition = 0
  #rules = new ActiveRules({ text: '' }, 'grid')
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
    vo.joins.authorizeTicket = ({ issuer, requester = issuer, role, uses, labels, expiresAtMs }) =>
      this.authorizeInvitation(vo.roster.view.memberOf(requester), {
        role,
        uses,
        labels,
        ttlMs: expiresAtMs - network.runtime.wallMs,
      })
    vo.roster.watch(() => this.#update())
    this.#update()
  }

  /**
   * Returns the policy, its version (`edition`, 0 if none was ever set) and the schema that policies are validated
   * against.
   */
  report(): { edition: number; text: string; schema: string } {
    return { edition: this.#edition, text: this.#rules.source.text, schema: this.schemas.current }
  }

  declare(schema: string): void {
    this.#declared.add(schema.trim())
  }

  get rules(): ActiveRules {
    return this.#rules
  }

  get schemas(): PolicySchemas {
    return gridSchemas(this.#declared)
  }

  /** Returns a principal's role and groups. A machine without an owner acts as itself, in the role `node`. */
  readonly profileOf = (id: PeerId): MemberProfile => {
    const { members, roster } = this.#dependencies.vo
    const member = roster.view.members.get(id)
    if (!member && roster.view.nodes.get(id)?.owners.has(undefined)) return { id, name: id, role: 'node', groups: [] }
    return members.profileOf(member ?? { id, name: id })
  }

  authorize(request: PolicyRequest): void {
    this.#dependencies.vo.requireAccess(request.member, request.resource)
    const denial = this.denial(request)
    if (denial !== undefined) throw policyDenied(denial)
  }

  /** Throws `DENIED` unless a member may issue a ticket with these terms. */
  authorizeInvitation(member: PeerId, terms: Omit<TicketTerms, 'addresses'>): void {
    const { role = 'member', uses = 1, ttlMs = TICKET_MS_DEFAULT, labels = [] } = terms
    const attributes = { role, uses: Math.ceil(uses), ttlSeconds: Math.ceil(ttlMs / 1_000), labels }
    const denial = this.denial({ member, action: 'vo.invite', resource: { type: 'Invitation', id: '', attributes } })
    if (denial !== undefined) throw policyDenied(denial)
  }

  /** Returns why a request is denied. Without `node`, only the rules that deny it on every node count. */
  denial(request: PolicyRequest, node?: NodeProfile): string | undefined {
    const reason = this.#rules.denial({ request, node, profileOf: this.profileOf })
    if (reason === undefined) return undefined
    const { action, resource } = request
    const isNamed = resource.id !== '' && !action.startsWith('job.')
    return `the grid policy forbids ${action}${isNamed ? ` on ${resource.type.toLowerCase()} ${resource.id}` : ''}: ${reason}`
  }

  /** Checks a draft. Throws `POLICY_INVALID`. */
  review(text: string): ReviewedPolicy {
    return reviewPolicy(text, 'grid', { members: this.#dependencies.vo.members, schemas: this.schemas })
  }

  /**
   * Signs, saves and gossips a new policy, and returns warnings. No rule can forbid this. Throws `POLICY_INVALID`,
   * `DENIED` if this node's user is not an admin, or `CONFLICT` if `ifEdition` is not this node's current version.
   */
  async set(text: string, { ifEdition = this.#edition, force }: PolicyOptions = {}): Promise<string[]> {
    if (ifEdition !== this.#edition)
      throw new RoostError('CONFLICT', 'the policy has changed since you read it', {
        hint: 'merge your changes into the current policy, and try again',
        data: { edition: this.#edition },
      })
    const { names = [], warnings = [], mistakes = [] } = text === '' ? {} : this.review(text)
    if (!force) requireNoMistakes(mistakes)
    await this.#dependencies.vo.admin.setPolicy({ edition: this.#nextEdition(), text, names })
    return warnings
  }

  /** Also uses the clock, because a node restored from a backup does not know the latest version. */
  #nextEdition(): number {
    return Math.max(this.#edition + 1, Math.floor(this.#dependencies.network.runtime.wallMs))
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
    const { edition, text, names } = vo.roster.view.policy ?? {
      edition: signed?.edition ?? 0,
      text: signed?.policy ?? '',
    }
    if (edition !== this.#edition || text !== this.#rules.source.text) {
      this.#edition = edition
      this.#rules = new ActiveRules({ text, names }, 'grid')
      log.info({ edition }, 'grid policy applied')
    } else if (!/Group|Role/.test(text) && (vo.roster.view.policy || edition === 0)) return
    if (vo.isAuthority) this.#inBackground(() => this.#mirror())
  }

  /** Copies a policy of the first release into the roster, or the roster's policy to daemons of the first release. */
  async #mirror(): Promise<void> {
    const { vo } = this.#dependencies
    const [edition, rules] = [this.#edition, this.#rules]
    let { text } = rules.source
    if (edition > 0 && !vo.roster.view.policy && vo.admin.canSign) await vo.admin.setPolicy({ edition, text })
    if (text !== '' && rules.source.names) text = legacyTextOf(rules.ruleSet, vo.members.list())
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
