import type { PolicyOptions } from '../api/index.ts'
import {
  policyDenied,
  RoostError,
  TICKET_MS_DEFAULT,
  type PeerId,
  type Log,
  type Policy,
  type PolicyRequest,
} from '../../overlay/index.ts'
import type { MemberProfile } from '../../overlay/contract/index.ts'
import type { Network } from '../net/index.ts'
import type { TicketTerms, Vo } from '../vo/index.ts'
import { ActiveRules } from './active-rules.ts'
import type { NodeProfile } from './entities.ts'
import { requireNoMistakes, reviewPolicy, type ReviewedPolicy } from './review.ts'
import { gridSchemas, type PolicySchemas } from './schema.ts'

export interface GridPolicyDependencies {
  readonly vo: Pick<Vo, 'roster' | 'members' | 'joins' | 'admin' | 'requireAccess'>
  readonly network: Pick<Network, 'runtime'>
  readonly log: Log
}

/** This node's copy of the grid policy, which plugins consult. Admins set it in the roster. */
export class GridPolicy implements Policy {
  readonly #dependencies: GridPolicyDependencies
  readonly #declared = new Set<string>()
  #edition = 0
  #rules = new ActiveRules({ text: '' }, 'grid')

  constructor(dependencies: GridPolicyDependencies) {
    const { vo, network } = dependencies
    this.#dependencies = dependencies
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

  #update(): void {
    const { vo, log } = this.#dependencies
    const { edition = 0, text = '', names } = vo.roster.view.policy ?? {}
    if (edition === this.#edition && text === this.#rules.source.text) return
    this.#edition = edition
    this.#rules = new ActiveRules({ text, names }, 'grid')
    log.info({ edition }, 'grid policy applied')
  }
}
