import { receiptsIn, type CatalogCommand } from '../catalog/index.ts'
import type { DataHost } from './data-host.ts'

/** The limit on commands that are being renewed or await their retry. Further senders are told to retry. */
const RENEWALS_COUNT_MAX = 256
/** How long a command is held back. It exceeds a probe's timeout, and is well within the sender's. */
const RENEWAL_MS_MAX = 12_000
/** When a renewal is forgotten if its sender has not come back for it. */
const KEPT_MS = 30_000

interface Renewal {
  readonly sinceMs: number
  outcome: CatalogCommand | 'pending' | 'failed'
}

/**
 * Gets receipts on a catalog's leader: for daemons of the first release, which know no fence, and for `AutoQuorum`. The
 * sender is told to retry while the leader asks the stores, and the new command then enters the log in place of a retry.
 */
export class ReceiptRenewals {
  readonly #host: Pick<DataHost, 'runtime'>
  readonly #renew: (command: CatalogCommand) => Promise<CatalogCommand>
  /** By command id, oldest first. */
  readonly #renewals = new Map<string, Renewal>()

  constructor(host: Pick<DataHost, 'runtime'>, renew: (command: CatalogCommand) => Promise<CatalogCommand>) {
    this.#host = host
    this.#renew = renew
  }

  /** Returns the command with receipts for `fence`, `busy` until there are some, or undefined if there will be none. */
  take(command: CatalogCommand, id: string, fence?: number): CatalogCommand | 'busy' | undefined {
    const { nowMs } = this.#host.runtime
    for (const [key, { sinceMs }] of this.#renewals) if (nowMs - sinceMs > KEPT_MS) this.#renewals.delete(key)
    const renewal = this.#renewals.get(id)
    if (!renewal) {
      if (this.#renewals.size < RENEWALS_COUNT_MAX) this.#start(command, id, nowMs)
      return 'busy'
    }
    const { outcome, sinceMs } = renewal
    const isCurrent =
      typeof outcome === 'object' && receiptsIn(outcome).every((one) => fence === undefined || one.fence === fence)
    if (isCurrent || outcome === 'failed' || nowMs - sinceMs > RENEWAL_MS_MAX) {
      this.#renewals.delete(id)
      return isCurrent ? outcome : undefined
    }
    if (outcome !== 'pending') this.#start(command, id, sinceMs)
    return 'busy'
  }

  #start(command: CatalogCommand, id: string, sinceMs: number): void {
    const renewal: Renewal = { sinceMs, outcome: 'pending' }
    this.#renewals.set(id, renewal)
    this.#renew(command).then(
      (renewed) => (renewal.outcome = renewed),
      () => (renewal.outcome = 'failed'),
    )
  }
}
