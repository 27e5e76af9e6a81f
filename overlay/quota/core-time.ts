import { utcMonthOf, utcMonthStartMs } from '../classad/index.ts'
import { shape } from '../env/index.ts'
import { SortedTable } from '../replica/index.ts'
import type { QuotaPeriod } from '../vo/index.ts'
import type { QuotaAccount, QuotaShortage } from './messages.ts'

const DAY_MS = 86_400_000
/** How far back core time is kept, and the longest time that is paid at once. It exceeds the longest period. */
export const HISTORY_MS = 400 * DAY_MS
const MONTHS = { month: 1, quarter: 3, year: 12 } as const

export interface TimeSpan {
  readonly fromMs: number
  readonly untilMs: number
}

/** Returns the calendar period that contains a Unix time. */
export function quotaPeriodAt(period: QuotaPeriod, wallMs: number): TimeSpan {
  const day = Math.floor(wallMs / DAY_MS)
  if (period === 'day') return { fromMs: day * DAY_MS, untilMs: (day + 1) * DAY_MS }
  // Day 0 was a Thursday.
  const monday = day - ((day + 3) % 7)
  if (period === 'week') return { fromMs: monday * DAY_MS, untilMs: (monday + 7) * DAY_MS }
  const month = Math.floor(utcMonthOf(wallMs) / MONTHS[period]) * MONTHS[period]
  return { fromMs: utcMonthStartMs(month), untilMs: utcMonthStartMs(month + MONTHS[period]) }
}

/**
 * The core time that each account has used or prepaid, by UTC day. Every period consists of whole days, so nothing
 * has to happen when a period ends or an admin chooses another one.
 */
export class CoreTime {
  readonly days: SortedTable<number>

  constructor(days: SortedTable<number> = new SortedTable(shape.real)) {
    this.days = days
  }

  /** Charges accounts for cores during a span. A negative number of cores is a refund. */
  charge(accounts: readonly string[], cores: number, { fromMs, untilMs }: TimeSpan): void {
    for (let atMs = Math.max(fromMs, untilMs - HISTORY_MS); atMs < untilMs;) {
      const endMs = Math.min(untilMs, quotaPeriodAt('day', atMs).untilMs)
      for (const account of accounts) {
        const key = keyOf(account, atMs)
        const coreMs = (this.days.get(key) ?? 0) + cores * (endMs - atMs)
        if (coreMs > 0) this.days.set(key, coreMs)
        else this.days.delete(key)
      }
      atMs = endMs
    }
  }

  /** Returns an account's core-milliseconds in a span of whole days. */
  spent(account: string, span: TimeSpan): number {
    return this.#rows(account, span).reduce((sum, [, coreMs]) => sum + coreMs, 0)
  }

  /** Returns until when all accounts can pay for cores, and the shortage if that is before the end of the span. */
  affordable(
    accounts: readonly QuotaAccount[],
    cores: number,
    span: TimeSpan,
  ): { untilMs: number; shortage?: QuotaShortage } {
    let result: { untilMs: number; shortage?: QuotaShortage } = { untilMs: span.untilMs }
    for (const { key: account, coreHours: limit, period } of accounts) {
      if (limit === undefined) continue
      for (let atMs = span.fromMs; atMs < result.untilMs;) {
        const current = quotaPeriodAt(period, atMs)
        const used = this.spent(account, current)
        const wanted = cores * (Math.min(span.untilMs, current.untilMs) - atMs)
        const untilMs = atMs + Math.floor(Math.max(0, limit - used) / cores)
        if (used + wanted > limit && untilMs < result.untilMs)
          result = { untilMs, shortage: { account, resource: 'coreHours', limit, used, wanted, atMs: current.untilMs } }
        atMs = current.untilMs
      }
    }
    return result
  }

  /** Deletes the days of an account that no current period includes. */
  prune(account: string, wallMs: number): void {
    for (const [key] of this.#rows(account, { fromMs: 0, untilMs: wallMs - HISTORY_MS })) this.days.delete(key)
  }

  #rows(account: string, { fromMs, untilMs }: TimeSpan): [string, number][] {
    const rows: [string, number][] = []
    const end = keyOf(account, untilMs)
    for (const row of this.days.entriesFrom(keyOf(account, fromMs))) {
      if (row[0] >= end) break
      rows.push(row)
    }
    return rows
  }
}

function keyOf(account: string, wallMs: number): string {
  return `${account} ${String(Math.max(0, Math.floor(wallMs / DAY_MS))).padStart(8, '0')}`
}
