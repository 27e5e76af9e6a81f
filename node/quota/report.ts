import { ACCOUNTS_COUNT_MAX, asRoostError, QUOTA_RESOURCES, QUOTA_SCALES, quotaPeriodAt } from '../../overlay/index.ts'
import type { AccountUse, PeerId, QuotaAccount } from '../../overlay/index.ts'
import type { QuotaReport } from '../api/index.ts'
import type { QuotaAdminDependencies } from './ledger-setup.ts'

type Row = QuotaReport['quotas'][number]
type Holder = Pick<Row, 'kind' | 'id' | 'name'> & { readonly account: QuotaAccount }
type Filter = { readonly member?: PeerId; readonly group?: string }

/** Lists the quotas with their use: all of them, a group's, or those that apply to a member. */
export async function reportQuotas(parts: QuotaAdminDependencies, filter: Filter): Promise<QuotaReport> {
  const { vo, quotas, nodes, runtime } = parts
  if (vo.roster.view.quotas.length === 0) return { quotas: [], warnings: [] }
  const wallMs = Math.floor(runtime.wallMs)
  const holders = holdersOf(parts, filter)
  const uses: AccountUse[] = []
  const warnings: string[] = []
  let replicas: readonly PeerId[] | undefined
  try {
    for (let from = 0; from < holders.length; from += ACCOUNTS_COUNT_MAX) {
      const accounts = holders.slice(from, from + ACCOUNTS_COUNT_MAX).map(({ account }) => account)
      uses.push(...(await quotas.read({ type: 'use', accounts, wallMs })).uses)
    }
    replicas = (await quotas.read({ type: 'status' })).replicas
  } catch (thrown) {
    const { message, hint } = asRoostError(thrown)
    warnings.push(`${message}; members with a quota cannot start jobs or add data`, hint)
  }
  const { defaults } = quotas.rules
  const nameOf = (id: PeerId): string => nodes.get(id)?.name ?? vo.roster.view.nodes.get(id)?.name ?? id
  return {
    quotas: holders.map((holder, index) => rowOf(holder, uses[index], wallMs)),
    ...(defaults && { defaults }),
    ledger: { isAvailable: replicas !== undefined, replicas: (replicas ?? []).map((id) => ({ id, name: nameOf(id) })) },
    warnings,
  }
}

function holdersOf({ vo, quotas: { rules } }: QuotaAdminDependencies, { member, group }: Filter): Holder[] {
  const people = vo.members.list().flatMap(({ id, name }): Holder[] => {
    const account = rules.ownAccount(id)
    const isShown = member === undefined ? group === undefined && !vo.roster.view.removed.has(id) : id === member
    return account && isShown ? [{ kind: 'member', id, name, account }] : []
  })
  const groups = [...rules.groups]
    .filter(([name, { members }]) => (member === undefined ? name === (group ?? name) : members.has(member)))
    .map(([name, { account }]): Holder => ({ kind: 'group', id: name, name, account }))
  return [people, groups].flatMap((holders) => holders.toSorted((one, other) => one.name.localeCompare(other.name)))
}

function rowOf({ account, ...holder }: Holder, use: AccountUse | undefined, wallMs: number): Row {
  const limited = QUOTA_RESOURCES.filter((resource) => account[resource] !== undefined)
  const amountsOf = (source: QuotaAccount | AccountUse): Row['limits'] =>
    Object.fromEntries(limited.map((resource) => [resource, (source[resource] ?? 0) / QUOTA_SCALES[resource]]))
  const { period, coreHours } = account
  return {
    ...holder,
    limits: amountsOf(account),
    ...(use && { used: amountsOf(use) }),
    ...(coreHours !== undefined && { period, periodEndsAtMs: quotaPeriodAt(period, wallMs).untilMs }),
    ...(coreHours !== undefined && use && { prepaidCoreHours: use.prepaid / QUOTA_SCALES.coreHours }),
  }
}
