import { existsSync } from 'node:fs'
import type { Caller, Table } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { TableChange, TablePublication } from '../schemas.ts'
import { RowStore, type Publisher } from './row-store.ts'
import { CATALOG, isTableName, publishedSchema } from './schema.ts'

export interface PublishedDependencies {
  readonly path: string
  readonly wallMs: () => number
  readonly node: () => { readonly node: string; readonly node_id: string }
  readonly memberName: (id: string) => string
}

/** The tables that programs publish at this node. The database is created by the first publication. */
export class PublishedTables {
  readonly #dependencies: PublishedDependencies
  #store: RowStore | undefined

  constructor(dependencies: PublishedDependencies) {
    this.#dependencies = dependencies
  }

  /** Returns a published table or their catalog as a member sees it: with their own rows, and those that are shared. */
  table(name: string, reader: string | undefined): Table | undefined {
    if (name === CATALOG.name) return this.#catalog(reader)
    const store = isTableName(name) ? this.#existing() : undefined
    const { node, memberName } = this.#dependencies
    return (
      store && {
        ...publishedSchema(name, []),
        position: () => store.position(),
        *rows({ after, until }) {
          for (const { member, job, atMs, rows } of store.batches(name, reader, after, until)) {
            const added = {
              published_at: Math.floor(atMs) / 1_000,
              job_id: job,
              ...node(),
              ...(member && { publisher: memberName(member), publisher_id: member }),
            }
            for (const row of rows) yield Object.assign(row, added)
          }
        },
      }
    )
  }

  hasPrivateRows(member: string): boolean {
    return this.#existing()?.hasPrivateRows(member) ?? false
  }

  publish(table: string, publication: TablePublication, caller: Caller): TableChange {
    return this.#open().publish(table, publication, publisherOf(caller))
  }

  /** Removes the caller's rows. The machine's owner may remove everyone's. */
  remove(table: string, caller: Caller, { isForAll }: { readonly isForAll: boolean }): TableChange {
    if (isForAll && (caller.via === 'guest' || caller.via === 'job'))
      throw new RoostError('DENIED', "only this machine's owner may remove other members' rows")
    const change = this.#existing()?.remove(table, isForAll ? undefined : publisherOf(caller))
    if (change?.removedCount) return change
    throw new RoostError('RECORD_NOT_FOUND', `this node has no rows ${isForAll ? '' : 'of yours '}in table ${table}`, {
      hint: 'the table published_columns shows what you have published at which node',
    })
  }

  sweep(): void {
    this.#existing()?.sweep()
  }

  close(): void {
    this.#store?.close()
  }

  #catalog(reader: string | undefined): Table {
    return {
      ...CATALOG,
      rows: () =>
        (this.#existing()?.columns(reader) ?? []).map(({ table, column, member }) => ({
          table_name: table,
          column_name: column,
          publisher: member ? this.#dependencies.memberName(member) : null,
          ...this.#dependencies.node(),
        })),
    }
  }

  #existing(): RowStore | undefined {
    return this.#store ?? (existsSync(this.#dependencies.path) ? this.#open() : undefined)
  }

  #open(): RowStore {
    return (this.#store ??= new RowStore(this.#dependencies.path, this.#dependencies.wallMs))
  }
}

function publisherOf({ job, member }: Caller): Publisher {
  return { member: (job ? job.owner : member?.id) ?? '', job }
}
