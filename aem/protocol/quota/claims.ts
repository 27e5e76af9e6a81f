import { QUOTA_SCALES, quotaPeriodAt, RoostError, type ComputeClaim, type Quotas } from '../../../overlay/index.ts'
import { spanOf, type JobDescription, type Span } from '../jobspec/index.ts'
import { fractionOf, type UnitOrder } from '../model/index.ts'

/** What one unit counts against a quota. GPUs are in thousandths. */
export type QuotaSize = Pick<ComputeClaim, 'cores' | 'gpus'>

/** Describes a unit's real allocation to the ledger. */
export function claimOfUnit(order: UnitOrder): Omit<ComputeClaim, 'accounts' | 'isLeased' | 'isHeld'> {
  const { unitId: id, jobId, cores, count: unitsCount, devices = [], gpus, limits, reserved } = order
  const shares = devices.map((device) => Math.max(1, Math.floor(fractionOf(device) * QUOTA_SCALES.gpus)))
  // A batch system assigns whole devices, which the order does not list.
  const total = shares.reduce((sum, share) => sum + share, 0) || (gpus?.count ?? 0) * QUOTA_SCALES.gpus
  return { id, cores, gpus: total, unitsCount, ...durationOf(jobId, reserved, limits.timeMs) }
}

/** Returns the accounts of a job's owner, except those that already pay for the reservation that it runs in. */
export function chargedAccounts(
  { rules }: Quotas,
  {
    owner,
    reservation,
    reservationOwner = owner,
  }: {
    readonly owner: string
    readonly reservation?: string | undefined
    readonly reservationOwner?: string | undefined
  },
): ComputeClaim['accounts'] {
  const accounts = rules.computeAccounts(owner)
  if (reservation === undefined) return accounts
  const paying = rules.computeAccounts(reservationOwner)
  return accounts.filter(({ key }) => !paying.some((account) => account.key === key))
}

/** Returns the least that a unit can count as. Exclusive use and shares of a GPU depend on the node. */
export function leastSizeOf({ cores, gpus }: JobDescription): QuotaSize {
  return { cores, gpus: (gpus?.count ?? 0) * (gpus?.memoryBytes ? 1 : QUOTA_SCALES.gpus) }
}

export function durationOf(
  job: string,
  reserved: Span | undefined,
  limitMs: number | undefined,
): Pick<ComputeClaim, 'reserved' | 'limitMs'> {
  if (reserved) return { reserved: { job, ...spanOf(reserved) } }
  return limitMs === undefined ? {} : { limitMs }
}

/** Throws `QUOTA_EXCEEDED` if a job would exceed one of its owner's quotas all by itself. It needs no ledger. */
export function requireWithinQuota(
  quotas: Quotas,
  owner: string,
  description: JobDescription,
  wallMs: number,
  failure = 'the job can never start',
): void {
  if (description.reservation !== undefined) return
  for (const account of quotas.rules.computeAccounts(owner)) {
    const { nodes, limits } = description
    const { cores, gpus } = leastSizeOf(description)
    const { fromMs, untilMs } = quotaPeriodAt(account.period, wallMs)
    const perUnit = { cores, gpus, coreHours: cores * Math.min(limits.timeMs ?? 1, untilMs - fromMs) }
    for (const resource of ['cores', 'gpus', 'coreHours'] as const) {
      const [limit = Infinity, wanted] = [account[resource], nodes * perUnit[resource]]
      if (wanted <= limit) continue
      const figures = quotas.describe({
        account: account.key,
        resource,
        limit,
        used: 0,
        wanted: limit > 0 ? wanted : 0,
      })
      throw new RoostError('QUOTA_EXCEEDED', `${failure}, because ${figures}`)
    }
  }
}

/** Asks the ledger why a new job would have to wait for quota. Returns undefined if it would not. */
export async function quotaShortageOf(
  quotas: Quotas,
  owner: string,
  description: JobDescription,
  wallMs: number,
): Promise<string | undefined> {
  const accounts = quotas.rules.computeAccounts(owner)
  if (accounts.length === 0) return undefined
  const [id, { nodes, limits }, { cores, gpus }] = ['estimate', description, leastSizeOf(description)]
  const demand = { cores: nodes * cores, gpus: nodes * gpus, ...durationOf(id, undefined, limits.timeMs) }
  const claim = { id, accounts, unitsCount: 1, isLeased: true, isHeld: false, ...demand }
  const { shortage } = await quotas.read({ type: 'check', claim, wallMs: Math.floor(wallMs) })
  return shortage && quotas.describe(shortage)
}
