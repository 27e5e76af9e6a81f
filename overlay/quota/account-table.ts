import type { Shape } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { SortedTable, type DefinedValue } from '../replica/index.ts'

/** The most units, and the most volumes, that the ledger counts at once. Further claims fail with `BUSY`. */
const ROWS_COUNT_MAX = 100_000

/** A replicated table whose rows are charged to accounts, with an index by account. */
export class AccountTable<Row extends { readonly accounts: readonly string[] }> {
  readonly #rows: SortedTable<Row>
  /** Built on first use, because a snapshot does not contain it. */
  #index: Map<string, Set<Row>> | undefined

  constructor(row: Shape<Row>) {
    this.#rows = new SortedTable(row)
  }

  get(key: string): Row | undefined {
    return this.#rows.get(key)
  }

  /** Returns an account's rows, in an order that differs between replicas. */
  of(account: string): Row[] {
    if (!this.#index) {
      this.#index = new Map()
      for (const [, row] of this.entries()) this.#addToIndex(row)
    }
    return [...(this.#index.get(account) ?? [])]
  }

  entries(prefix = ''): [string, Row][] {
    const entries: [string, Row][] = []
    for (const entry of this.#rows.entriesFrom(prefix)) {
      if (!entry[0].startsWith(prefix)) break
      entries.push(entry)
    }
    return entries
  }

  requireCapacity(key: string): void {
    if (this.#rows.size >= ROWS_COUNT_MAX && !this.get(key))
      throw new RoostError('BUSY', `the quota ledger is at its limit of ${ROWS_COUNT_MAX} entries`)
  }

  set(key: string, row: Row): void {
    this.delete(key)
    this.#rows.set(key, row)
    this.#addToIndex(row)
  }

  delete(key: string): void {
    const row = this.get(key)
    if (!row) return
    this.#rows.delete(key)
    for (const account of row.accounts) {
      const rows = this.#index?.get(account)
      if (rows?.delete(row) && rows.size === 0) this.#index?.delete(account)
    }
  }

  snapshot(): Iterable<DefinedValue> {
    return this.#rows.snapshot()
  }

  restore(): (chunk: DefinedValue) => void {
    this.#index = undefined
    return this.#rows.restore()
  }

  #addToIndex(row: Row): void {
    for (const account of row.accounts) this.#index?.set(account, (this.#index.get(account) ?? new Set<Row>()).add(row))
  }
}
