import type { PeerId } from '../env/index.ts'
import type { ActOf, RosterView } from '../roster/index.ts'
import { QUOTA_RESOURCES, type QuotaLimits } from '../vo/index.ts'
import { QUOTA_SCALES, type QuotaAccount } from './messages.ts'

export type QuotaRoster = Pick<RosterView, 'quotas' | 'ledger' | 'groups' | 'members' | 'handovers'>

/** The quotas that one state of the roster sets. */
export class QuotaRules {
  readonly ledger: ActOf<'ledger'> | undefined
  /** The limits of each member who has no others. */
  readonly defaults: QuotaLimits | undefined
  /** The groups that have a quota, by name. */
  readonly groups = new Map<string, { readonly account: QuotaAccount; readonly members: ReadonlySet<PeerId> }>()
  /** Text that differs between any two sets of rules with different effects. */
  readonly version: string
  /** The heirs of removed members, who pay for the jobs that they took over. */
  readonly #heirs = new Map<PeerId, PeerId>()
  readonly #members = new Map<PeerId, QuotaLimits>()

  constructor(roster: QuotaRoster) {
    const { quotas } = roster
    const groups = quotas.length > 0 ? roster.groups : undefined
    this.ledger = roster.ledger
    for (const { member, group, limits } of quotas) {
      if (member !== undefined) this.#members.set(member, limits)
      else if (group === undefined) this.defaults = limits
      else this.groups.set(group, { account: accountOf(`@${group}`, limits), members: new Set(groups?.get(group)) })
    }
    for (const [member, { heir }] of roster.handovers) if (quotas.length > 0) this.#heirs.set(member, heir)
    this.version = JSON.stringify([
      this.ledger?.name,
      [...this.#heirs],
      quotas,
      [...this.groups.values()].map(({ members }) => [...members]),
    ])
  }

  /** Returns a member's own account, or undefined if neither they nor the default have a quota. */
  ownAccount(member: PeerId): QuotaAccount | undefined {
    const own = this.#members.get(member)
    return (own ?? this.defaults) && accountOf(member, { ...this.defaults, ...own })
  }

  /** Returns the accounts that limit a member's jobs. Their use counts against all of them. */
  computeAccounts(member: PeerId): QuotaAccount[] {
    return this.#accountsOf(this.#heirs.get(member) ?? member).filter(
      ({ cores, gpus, coreHours }) => (cores ?? gpus ?? coreHours) !== undefined,
    )
  }

  /** Returns the accounts that limit a member's volumes. */
  storageAccounts(member: PeerId): QuotaAccount[] {
    return this.#accountsOf(member).filter(({ storageBytes }) => storageBytes !== undefined)
  }

  #accountsOf(member: PeerId): QuotaAccount[] {
    const own = this.ownAccount(member)
    const accounts = own ? [own] : []
    for (const { account, members } of this.groups.values()) if (members.has(member)) accounts.push(account)
    return accounts
  }
}

function accountOf(key: string, limits: QuotaLimits): QuotaAccount {
  const scaled = QUOTA_RESOURCES.flatMap((resource) => {
    const limit = limits[resource]
    return typeof limit === 'number' ? [[resource, Math.round(limit * QUOTA_SCALES[resource])] as const] : []
  })
  return { key, period: limits.period ?? 'month', ...Object.fromEntries(scaled) }
}
