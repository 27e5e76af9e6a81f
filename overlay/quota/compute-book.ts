import { shape, type PeerId, type ShapeOf } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { SortedTable, type ApplyContext } from '../replica/index.ts'
import { AccountTable } from './account-table.ts'
import { CoreTime, HISTORY_MS, quotaPeriodAt, type TimeSpan } from './core-time.ts'
import {
  accountKeysShape,
  GRANT_MS,
  GRANT_STOP_MS,
  HOLDERS_COUNT_MAX,
  LAST_SLICE_MS,
  reservedShape,
} from './messages.ts'
import type {
  AccountUse,
  ComputeClaim,
  ComputeGrant,
  LedgerCommandOf,
  QuotaAccount,
  QuotaShortage,
} from './messages.ts'

/** The least core time for which a unit is started. With less, it would be stopped almost at once. */
const SLICE_MS_MIN = 3_000

const number = shape.integer()
const allocation = shape.record({
  node: shape.peerId,
  epoch: number,
  accounts: accountKeysShape,
  cores: number,
  gpus: number,
  reserved: shape.optional(reservedShape),
  isLeased: shape.boolean,
  /** The group time of the last renewal. */
  renewedMs: shape.real,
  /** The time by which a leased unit with a time limit has stopped. Later reservations may use its share. */
  endsByMs: shape.optional(shape.real),
  /** The core time that has been charged in advance. All earlier use is settled. */
  paid: shape.record({ fromMs: number, untilMs: number }),
})
type Allocation = ShapeOf<typeof allocation>

/** The ledger's record of the cores, GPUs and core time that workers have allocated. */
export class ComputeBook {
  /** Keyed by worker and unit, so that a node can change only its own. */
  readonly allocations = new AccountTable<Allocation>(allocation)
  readonly epochs = new SortedTable<number>(number)
  readonly time = new CoreTime()

  apply(
    { epoch, wallMs, releases, claims, isComplete }: LedgerCommandOf<'compute'>,
    { peer, atMs }: ApplyContext,
  ): ComputeGrant[] {
    if (this.epochs.get(peer) !== epoch) throw new RoostError('CONFLICT', 'the worker has registered again since')
    for (const { id } of claims) this.allocations.requireCapacity(`${peer} ${id}`)
    for (const { id, endedMs, startedMs = endedMs } of releases)
      this.#settle(`${peer} ${id}`, { fromMs: startedMs, untilMs: Math.min(endedMs, wallMs) })
    const grants = claims.map((claim) => this.#grant(claim, wallMs, { node: peer, epoch, renewedMs: atMs }))
    if (isComplete)
      for (const [key, row] of this.allocations.entries(`${peer} `))
        if (row.epoch !== epoch) this.#abandon(key, row, wallMs)
    return grants
  }

  /** Returns why a new claim does not fit, if it does not. `node` is the worker that makes it. */
  shortageOf(claim: ComputeClaim, wallMs: number, node?: PeerId): QuotaShortage | undefined {
    const { accounts, cores, reserved, limitMs = 0 } = claim
    const fromMs = Math.max(wallMs, reserved?.fromMs ?? 0)
    const untilMs = reserved?.untilMs ?? endOf(claim, wallMs) ?? Infinity
    const paidMs = Math.min(HISTORY_MS, reserved ? untilMs - fromMs : Math.max(limitMs, SLICE_MS_MIN))
    return (
      this.#peakShortage(claim, { fromMs, untilMs }, { wallMs, node, times: [fromMs] }) ??
      this.time.affordable(accounts, cores, { fromMs, untilMs: fromMs + paidMs }).shortage
    )
  }

  /** Returns whether an account is charged for a unit of a job, or of an element of that array. */
  hasUnitsOf(job: string, account: string): boolean {
    const nodes = new Set(this.allocations.of(account).map(({ node }) => node))
    return [...nodes].some((node) => this.allocations.entries(`${node} ${job}`).length > 0)
  }

  /** Frees the allocations whose units have certainly stopped, or whose nodes have been removed from the grid. */
  expire({ wallMs, removed }: LedgerCommandOf<'expire'>, groupMs: number): void {
    for (const [key, row] of this.allocations.entries()) {
      const isOver = row.reserved
        ? wallMs > row.reserved.untilMs + GRANT_STOP_MS
        : row.isLeased && groupMs > row.renewedMs + GRANT_MS + GRANT_STOP_MS
      if (isOver || removed.includes(row.node)) this.#abandon(key, row, wallMs)
    }
    for (const node of removed) this.epochs.delete(node)
  }

  useOf({ key, period }: QuotaAccount, wallMs: number): Omit<AccountUse, 'storageBytes'> {
    const rows = this.allocations.of(key)
    const current = quotaPeriodAt(period, wallMs)
    let prepaid = 0
    for (const { cores, paid } of rows)
      prepaid += cores * Math.max(0, Math.min(paid.untilMs, current.untilMs) - Math.max(paid.fromMs, wallMs))
    return { ...totalAt(rows, wallMs, wallMs), coreHours: this.time.spent(key, current) - prepaid, prepaid }
  }

  /** Returns the core time used up to now, without prepayments, for a ledger that replaces this one. */
  history(wallMs: number): { key: string; coreMs: number }[] {
    const time = new CoreTime(this.time.days.clone())
    for (const [, { accounts, cores, paid }] of this.allocations.entries())
      time.charge(accounts, -cores, { ...paid, fromMs: Math.max(paid.fromMs, wallMs) })
    return Array.from(time.days.entriesFrom(''), ([key, coreMs]) => ({ key, coreMs }))
  }

  #grant(claim: ComputeClaim, wallMs: number, holder: Pick<Allocation, 'node' | 'epoch' | 'renewedMs'>): ComputeGrant {
    const { cores, gpus, reserved, isLeased, startedMs = wallMs } = claim
    const key = `${holder.node} ${claim.id}`
    const before = this.#settle(key, { fromMs: startedMs, untilMs: wallMs })
    const isRenewal = before?.isLeased === isLeased && before.cores >= cores && before.gpus >= gpus
    const refusal = isRenewal || claim.isHeld ? undefined : this.shortageOf(claim, wallMs, holder.node)
    if (refusal) return { type: 'refused', shortage: refusal }

    const accounts = claim.accounts.map((account) => account.key)
    const isMetered = claim.accounts.some(({ coreHours }) => coreHours !== undefined)
    const { paid, shortage: unpaid } = this.#prepayment(claim, wallMs, { isMetered, before })
    const { endsByMs, shortage: booked } = this.#extension(claim, wallMs, before)
    this.time.charge(accounts, cores, paid)
    for (const account of accounts) this.time.prune(account, wallMs)
    this.allocations.set(key, {
      ...holder,
      accounts,
      cores,
      gpus,
      isLeased,
      paid,
      ...(reserved && { reserved }),
      ...(endsByMs !== undefined && { endsByMs }),
    })

    const paidMs = isMetered && !reserved ? paid.untilMs - wallMs : Infinity
    const freeMs = (endsByMs ?? Infinity) - GRANT_STOP_MS - wallMs
    const runMs = Math.max(0, Math.min(isLeased ? GRANT_MS : Infinity, paidMs, freeMs))
    const shortage = runMs < GRANT_MS && (paidMs <= freeMs ? unpaid : booked)
    return { type: 'granted', ...(runMs < Infinity && { runMs }), ...(shortage && { shortage }) }
  }

  /** Chooses the core time to charge in advance: a whole reservation or time limit, and otherwise one slice. */
  #prepayment(
    { accounts, cores, unitsCount, reserved, limitMs = 0, startedMs }: ComputeClaim,
    wallMs: number,
    { isMetered, before }: { readonly isMetered: boolean; readonly before: Allocation | undefined },
  ): { paid: TimeSpan; shortage?: QuotaShortage | undefined } {
    const fromMs = Math.max(wallMs, reserved?.fromMs ?? 0)
    if (reserved) return { paid: { fromMs, untilMs: Math.min(reserved.untilMs, fromMs + HISTORY_MS) } }
    if (!isMetered) return { paid: { fromMs, untilMs: fromMs } }
    // When core time is scarce, take only half of this job's share, so that other jobs can start and renew too.
    const { untilMs: lastMs, shortage } = this.time.affordable(accounts, cores * unitsCount, {
      fromMs,
      untilMs: fromMs + 2 * GRANT_MS,
    })
    const sliceMs = Math.max(Math.floor((lastMs - fromMs) / 2), Math.min(lastMs - fromMs, LAST_SLICE_MS))
    const wantedMs = Math.max(SLICE_MS_MIN, sliceMs, Math.min(HISTORY_MS, (startedMs ?? wallMs) + limitMs - wallMs))
    const { untilMs } = this.time.affordable(accounts, cores, { fromMs, untilMs: fromMs + wantedMs })
    // The reply may be lost, and the worker then relies on its previous grant.
    return { paid: { fromMs, untilMs: Math.max(untilMs, before?.paid.untilMs ?? 0) }, shortage }
  }

  /** Moves the end of a unit that is late, for example after a suspension, unless a reservation needs its share. */
  #extension(
    claim: ComputeClaim,
    wallMs: number,
    before: Allocation | undefined,
  ): { endsByMs?: number; shortage?: QuotaShortage } {
    const expectedMs = endOf(claim, wallMs)
    if (expectedMs === undefined) return {}
    const fromMs = before?.endsByMs ?? expectedMs
    const untilMs = Math.max(fromMs, expectedMs, wallMs + GRANT_MS + GRANT_STOP_MS)
    const shortage = this.#peakShortage(claim, { fromMs, untilMs }, { wallMs, times: [] })
    return shortage ? { endsByMs: shortage.atMs ?? fromMs, shortage } : { endsByMs: untilMs }
  }

  /** Returns the earliest shortage of cores or GPUs, at the given times or when a reservation starts within the span. */
  #peakShortage(
    claim: ComputeClaim,
    { fromMs, untilMs }: TimeSpan,
    {
      wallMs,
      node,
      times,
    }: { readonly wallMs: number; readonly node?: PeerId | undefined; readonly times: readonly number[] },
  ): QuotaShortage | undefined {
    // A reservation that is being moved holds the same cores for both of its periods.
    const isSame = (row: Allocation): boolean =>
      row.node === node && row.reserved !== undefined && row.reserved.job === claim.reserved?.job
    const books = claim.accounts.map((account) => ({
      account,
      rows: this.allocations.of(account.key).filter((row) => !isSame(row)),
    }))
    const starts = books
      .flatMap(({ rows }) => rows.flatMap(({ reserved }) => reserved?.fromMs ?? []))
      .filter((atMs) => atMs >= fromMs && atMs < untilMs)
    for (const atMs of [...new Set([...times, ...starts])].sort((one, other) => one - other))
      for (const { account, rows } of books) {
        const total = totalAt(rows, atMs, wallMs)
        for (const resource of ['cores', 'gpus'] as const) {
          const [limit = Infinity, used, wanted] = [account[resource], total[resource], claim[resource]]
          if (wanted > 0 && used + wanted > limit)
            return {
              account: account.key,
              resource,
              limit,
              used,
              wanted,
              holders: longestSilent(rows),
              ...(atMs > wallMs && { atMs }),
            }
        }
      }
    return undefined
  }

  /** Frees an allocation whose real end is unknown. It pays for as long as its unit can have run. */
  #abandon(key: string, { paid }: Allocation, wallMs: number): void {
    this.#settle(key, { fromMs: 0, untilMs: Math.min(wallMs, paid.untilMs) })
  }

  /** Removes an allocation, and replaces its prepayment with the time that it ran. */
  #settle(key: string, ran: TimeSpan): Allocation | undefined {
    const row = this.allocations.get(key)
    if (!row) return undefined
    const { accounts, cores, paid, reserved } = row
    this.allocations.delete(key)
    this.time.charge(accounts, -cores, paid)
    this.time.charge(accounts, cores, {
      fromMs: Math.max(paid.fromMs, ran.fromMs),
      untilMs: Math.min(ran.untilMs, reserved?.untilMs ?? Infinity),
    })
    return row
  }
}

/** Returns the time by which a unit should have stopped, if the ledger can hold it to that. */
export function endOf({ isLeased, limitMs, startedMs }: ComputeClaim, wallMs: number): number | undefined {
  return isLeased && limitMs !== undefined ? (startedMs ?? wallMs) + limitMs + GRANT_STOP_MS : undefined
}

/** Adds up the allocations at a time. In the present, one that is overdue still counts. */
function totalAt(rows: readonly Allocation[], atMs: number, wallMs: number): { cores: number; gpus: number } {
  const total = { cores: 0, gpus: 0 }
  for (const { cores, gpus, reserved, endsByMs = reserved?.untilMs ?? Infinity } of rows) {
    if (atMs < (reserved?.fromMs ?? 0) || (atMs > wallMs && atMs >= endsByMs)) continue
    total.cores += cores
    total.gpus += gpus
  }
  return total
}

function longestSilent(rows: readonly Allocation[]): PeerId[] {
  const sorted = rows.toSorted((one, other) => one.renewedMs - other.renewedMs || (one.node < other.node ? -1 : 1))
  return [...new Set(sorted.map(({ node }) => node))].slice(0, HOLDERS_COUNT_MAX)
}
