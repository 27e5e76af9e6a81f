import type { CatalogCommand } from '../catalog/index.ts'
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
 * Gets more receipts for `AutoQuorum`, on a catalog's leader. The sender is told to retry while the leader asks the
 * stores, and the new command then enters the log in place of a retry.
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

  /** Returns the command with more receipts, `busy` while the stores are asked, or undefined if that has failed. */
  take(command: CatalogCommand, id: string): CatalogCommand | 'busy' | undefined {
    const { nowMs } = this.#host.runtime
    for (const [key, { sinceMs }] of this.#renewals) if (nowMs - sinceMs > KEPT_MS) this.#renewals.delete(key)
    const renewal = this.#renewals.get(id)
    if (!renewal) {
      if (this.#renewals.size < RENEWALS_COUNT_MAX) this.#start(command, id, nowMs)
      return 'busy'
    }
    const { outcome, sinceMs } = renewal
    if (outcome === 'pending' && nowMs - sinceMs <= RENEWAL_MS_MAX) return 'busy'
    this.#renewals.delete(id)
    return typeof outcome === 'object' ? outcome : undefined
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
