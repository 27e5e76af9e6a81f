import { shape, type PeerId, type Runtime } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { SortedTable, type ApplyContext, type DefinedValue, type ReplicatedService } from '../replica/index.ts'
import { ComputeBook } from './compute-book.ts'
import { ledgerCommand, ledgerQuery } from './messages.ts'
import type { ComputeClaim, LedgerCommand, LedgerQuery, LedgerReply } from './messages.ts'
import { StorageBook } from './storage-book.ts'
import { WaitingJobs } from './waiting-jobs.ts'

/** How far a worker's clock may be from the leader's. Beyond that, it could spend another period's core-hours. */
const SKEW_MS_MAX = 300_000

type Table = Pick<ReplicatedService, 'snapshot' | 'restore'>

export interface LedgerNode {
  readonly runtime: Pick<Runtime, 'self' | 'wallMs'>
  replicas(): readonly PeerId[]
}

/**
 * The quota ledger: one replicated state machine from which workers and catalogs take a share of a quota before they
 * give out the resource. This is escrow (O'Neil, "The Escrow Transactional Method", 1986): a holder can use its share
 * while it is cut off, and the ledger gives that share to no one else. See docs/design/replication.md#quotas.
 *
 * Commands carry the limits that apply to them. Replicas learn of a change to the roster at different times, so they
 * would diverge if they read the limits from it.
 */
export class QuotaLedger implements ReplicatedService<LedgerCommand, LedgerReply, LedgerQuery> {
  readonly command = ledgerCommand
  readonly query = ledgerQuery
  readonly compute = new ComputeBook()
  readonly storage = new StorageBook()
  readonly #head = new SortedTable<string>(shape.text(128))
  readonly #waiting = new WaitingJobs(this.compute)
  readonly #node: LedgerNode

  constructor(node: LedgerNode) {
    this.#node = node
  }

  /** The ledger's name in the roster, once it is open for use. */
  get name(): string | undefined {
    return this.#head.get('name')
  }

  rewrite(command: LedgerCommand, peer: PeerId): LedgerCommand | undefined {
    if (command.type !== 'compute') return undefined
    const claims = command.claims.map((claim) =>
      this.#isNew(claim, peer) ? this.#waiting.limit(claim, this.#node.runtime.wallMs) : claim,
    )
    return claims.some((claim, at) => claim !== command.claims[at]) ? { ...command, claims } : undefined
  }

  admit(command: LedgerCommand, peer: PeerId): void {
    const { self, wallMs } = this.#node.runtime
    if (['carry', 'create', 'expire'].includes(command.type) && peer !== self)
      throw new RoostError('DENIED', "only the quota ledger's leader may maintain it")
    if (command.type === 'compute' && Math.abs(command.wallMs - wallMs) > SKEW_MS_MAX)
      throw new RoostError('CONFLICT', 'the clocks of the worker and the ledger differ by more than 5 minutes')
  }

  apply(command: LedgerCommand, context: ApplyContext): LedgerReply {
    if (command.type !== 'carry' && command.type !== 'create') this.#requireOpen()
    switch (command.type) {
      case 'carry':
        if (this.name === undefined) for (const { key, coreMs } of command.days) this.compute.time.days.set(key, coreMs)
        return { type: 'done' }
      case 'create':
        this.#head.set('name', command.name)
        return { type: 'done' }
      case 'expire':
        this.compute.expire(command, context.atMs)
        this.storage.expire(context.atMs)
        return { type: 'done' }
      case 'register':
        this.compute.epochs.set(context.peer, context.index)
        return { type: 'register', epoch: context.index }
      case 'compute': {
        const grants = this.compute.apply(command, context)
        for (const [at, claim] of command.claims.entries())
          if (grants[at]?.type === 'granted') this.#waiting.noteGrant(claim)
        return { type: 'compute', grants }
      }
      case 'storage':
        return this.storage.apply(command, context)
    }
  }

  read(query: LedgerQuery, peer: PeerId): LedgerReply {
    this.#requireOpen()
    switch (query.type) {
      case 'status':
        return {
          type: 'status',
          replicas: this.#node.replicas(),
          hasAllocations: this.compute.allocations.entries(`${peer} `).length > 0,
        }
      case 'check': {
        const shortage = this.#waiting.check(query.claim, query.wallMs, this.#node.runtime.wallMs)
        return { type: 'check', ...(shortage && { shortage }) }
      }
      case 'use':
        return {
          type: 'use',
          uses: query.accounts.map((account) => ({
            ...this.compute.useOf(account, query.wallMs),
            storageBytes: this.storage.total(account.key, 'usedBytes'),
          })),
        }
    }
  }

  *snapshot(): Iterable<DefinedValue> {
    for (const [table, chunks] of this.#tables.map((one) => one.snapshot()).entries())
      for (const rows of chunks) yield { table, rows }
  }

  restore(): (chunk: DefinedValue) => void {
    const loaders = this.#tables.map((table) => table.restore())
    const read = shape.record({ table: shape.integer(0, loaders.length - 1), rows: (rows) => rows as DefinedValue })
    return (chunk) => {
      const { table, rows } = read(chunk, 'chunk')
      loaders[table]?.(rows)
    }
  }

  /** The tables in the order of a snapshot. Add new ones at the end. */
  get #tables(): readonly Table[] {
    const { allocations, epochs, time } = this.compute
    return [this.#head, allocations, epochs, time.days, this.storage.allowances]
  }

  #isNew({ id }: ComputeClaim, worker: PeerId): boolean {
    return this.compute.allocations.get(`${worker} ${id}`) === undefined
  }

  #requireOpen(): void {
    if (this.name === undefined) throw new RoostError('BUSY', 'it is still being created')
  }
}
