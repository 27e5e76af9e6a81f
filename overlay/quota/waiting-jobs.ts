import { GRANT_MS, GRANT_STOP_MS, type ComputeClaim, type QuotaAccount, type QuotaShortage } from './messages.ts'
import { endOf, type ComputeBook } from './compute-book.ts'

/** How long a job keeps its place after it was last told to wait. Its controller asks about once a second. */
const PLACE_MS = 5_000
/** How long a job that has not used its turn holds nothing back. It probably lacks nodes as well. */
const PAUSE_MS = 60_000
/**
 * How long a job waits before it lets those behind it pass, because it may be waiting for a service that never ends.
 * The time doubles in each round, so that it eventually outlasts any unit that does end.
 */
const PATIENCE_MS = 600_000
/** The most jobs in line. Further ones start whenever they fit. */
const WAITING_COUNT_MAX = 1_000
/** The id of a job, with which the ids of its elements and units start. */
const JOB_ID = /^[0-9a-z]{26}/
const RESOURCES = ['cores', 'gpus'] as const

interface Waiter {
  claim: ComputeClaim
  /** What the job's units have not been granted yet. */
  lacking: Record<(typeof RESOURCES)[number], number>
  /** When the job loses its place, unless it is told to wait again. */
  untilMs: number
  patienceMs: number
  yieldsAtMs: number
  hadTurn: boolean
}

/**
 * The jobs that wait for the cores or GPUs of a group, in order of arrival. The first one's share is set aside as it
 * becomes free, since a stream of smaller units would otherwise take it piece by piece. Units that end before that job
 * can start still pass, as in EASY backfilling (Lifka, "The ANL/IBM SP Scheduling System", 1995).
 *
 * Only the ledger's leader has this state. It learns it from the controllers' polls, so a new leader rebuilds it within
 * seconds. It takes effect by lowering the limits that a claim carries, so it can never cause a grant.
 */
export class WaitingJobs {
  readonly #book: ComputeBook
  readonly #line = new Map<string, Waiter>()
  readonly #pausedUntilMs = new Map<string, number>()

  constructor(book: ComputeBook) {
    this.#book = book
  }

  /** Returns why a job must wait, if it must, and keeps its place in line. `wallMs` is the asker's time. */
  check(claim: ComputeClaim, wallMs: number, nowMs: number): QuotaShortage | undefined {
    const own = this.#book.shortageOf(claim, wallMs)
    const limited = this.limit(claim, nowMs)
    const shortage = own ?? (limited === claim ? undefined : this.#book.shortageOf(limited, wallMs))
    const job = jobOf(claim)
    const waiter = this.#line.get(job)
    if (shortage) this.#enqueue(claim, wallMs, nowMs)
    else if (waiter) waiter.hadTurn = true
    return shortage && withFullLimit(shortage, claim.accounts)
  }

  /** Lowers the limits of a new claim by the shares of the jobs ahead of it. Returns `claim` itself if there are none. */
  limit(claim: ComputeClaim, nowMs: number): ComputeClaim {
    if (this.#line.size === 0 || claim.isHeld || claim.reserved || claim.startedMs !== undefined) return claim
    this.#expire(nowMs)
    const accounts = claim.accounts.map((account) => {
      const first = isShared(account) ? this.#firstAhead(jobOf(claim), account) : undefined
      if (!first || this.#endsBefore(claim, first, account, nowMs)) return account
      const { cores, gpus } = account
      return {
        ...account,
        ...(cores !== undefined && { cores: Math.max(0, cores - first.lacking.cores) }),
        ...(gpus !== undefined && { gpus: Math.max(0, gpus - first.lacking.gpus) }),
      }
    })
    return accounts.every((account, at) => account === claim.accounts[at]) ? claim : { ...claim, accounts }
  }

  /** Notes a new grant. A job leaves the line when it has all its units, and an array with its first element. */
  noteGrant(claim: ComputeClaim): void {
    const waiter = this.#line.get(jobOf(claim))
    if (!waiter) return
    for (const resource of RESOURCES) waiter.lacking[resource] = Math.max(0, waiter.lacking[resource] - claim[resource])
    if (waiter.lacking.cores === 0) this.#line.delete(jobOf(claim))
  }

  #enqueue(claim: ComputeClaim, wallMs: number, nowMs: number): void {
    const job = jobOf(claim)
    const known = this.#line.get(job)
    const isOpen = this.#line.size < WAITING_COUNT_MAX && (this.#pausedUntilMs.get(job) ?? 0) <= nowMs
    if (job === '' || !(known || isOpen)) return
    if (!this.#waitsForGroup(claim, wallMs)) return void this.#line.delete(job)
    const { patienceMs = PATIENCE_MS, yieldsAtMs = nowMs + PATIENCE_MS } = known ?? {}
    const lacking = { cores: claim.cores, gpus: claim.gpus }
    const waiter = { claim, lacking, untilMs: nowMs + PLACE_MS, patienceMs, yieldsAtMs, hadTurn: false }
    if (nowMs >= yieldsAtMs) {
      this.#line.delete(job)
      waiter.patienceMs *= 2
      waiter.yieldsAtMs = nowMs + waiter.patienceMs
    }
    this.#line.set(job, waiter)
  }

  /** Returns whether a job runs nowhere, and would start if other jobs left its groups' cores and GPUs free. */
  #waitsForGroup(claim: ComputeClaim, wallMs: number): boolean {
    const groups = claim.accounts.filter(isShared)
    if (claim.reserved || groups.length === 0) return false
    if (groups.some((group) => RESOURCES.some((resource) => claim[resource] > (group[resource] ?? Infinity))))
      return false
    if (this.#book.hasUnitsOf(jobOf(claim), groups[0]!.key)) return false
    const accounts = claim.accounts.map((one) => (isShared(one) ? { ...one, cores: Infinity, gpus: Infinity } : one))
    return this.#book.shortageOf({ ...claim, accounts }, wallMs) === undefined
  }

  #firstAhead(job: string, { key }: QuotaAccount): Waiter | undefined {
    for (const [other, waiter] of this.#line) {
      if (other === job) return undefined
      if (waiter.claim.accounts.some((account) => account.key === key)) return waiter
    }
    return undefined
  }

  /** Returns whether a unit's grant would end while the time limits of others still keep a job from starting. */
  #endsBefore(claim: ComputeClaim, { lacking }: Waiter, account: QuotaAccount, nowMs: number): boolean {
    // No grant ends sooner than this, so short units would otherwise pass each other forever.
    const endMs = Math.max(endOf(claim, nowMs) ?? Infinity, nowMs + GRANT_MS + GRANT_STOP_MS)
    const later = this.#book.allocations
      .of(account.key)
      .filter(({ reserved, endsByMs = Infinity }) => !reserved && endsByMs > endMs + PLACE_MS)
    return RESOURCES.some(
      (resource) =>
        lacking[resource] > 0 &&
        later.reduce((sum, row) => sum + row[resource], lacking[resource]) > (account[resource] ?? Infinity),
    )
  }

  #expire(nowMs: number): void {
    for (const [job, untilMs] of this.#pausedUntilMs) if (untilMs <= nowMs) this.#pausedUntilMs.delete(job)
    for (const [job, { untilMs, hadTurn }] of this.#line) {
      if (untilMs > nowMs) continue
      this.#line.delete(job)
      if (hadTurn) this.#pausedUntilMs.set(job, nowMs + PAUSE_MS)
    }
  }
}

/** Restates a shortage under a lowered limit: the share that is set aside counts as requested. */
export function withFullLimit(shortage: QuotaShortage, accounts: readonly QuotaAccount[]): QuotaShortage {
  const limit = accounts.find(({ key }) => key === shortage.account)?.[shortage.resource] ?? 0
  return limit > shortage.limit ? { ...shortage, limit, wanted: shortage.wanted + limit - shortage.limit } : shortage
}

function isShared({ key, cores, gpus }: QuotaAccount): boolean {
  return key.startsWith('@') && (cores !== undefined || gpus !== undefined)
}

/** Returns the job of a claim, or an empty string for an estimate. */
function jobOf({ id }: ComputeClaim): string {
  return JOB_ID.exec(id)?.[0] ?? ''
}
