import type { Fetch } from '../../../../overlay/contract/index.ts'
import { errorFromRecord, RoostError } from '../../../../overlay/index.ts'
import { linesOf } from '../../../../lib/terminal/index.ts'
import type { SqlExplanation, SqlResult, TableChange, TableList } from '../index.ts'

interface QueryOptions {
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

/** SQL over the grid, for the CLI and the client library. */
export interface SqlClient {
  /** Runs a SELECT. It succeeds even if some nodes do not answer, so check `isComplete`. */
  query(sql: string, options?: QueryOptions): Promise<SqlResult>
  explain(sql: string, options?: QueryOptions): Promise<SqlExplanation>
  /** Yields the result, and then every `everyMs` the new rows, if any. Leaving the loop ends the query. */
  follow(sql: string, options?: QueryOptions & { readonly everyMs?: number | undefined }): AsyncIterable<SqlResult>
  tables(): Promise<TableList>
  /** Stores all rows at this node, or none. `replace` removes the caller's earlier rows there. Other members see only `shared` rows. */
  publish(
    table: string,
    rows: readonly object[],
    options?: {
      readonly keepMs?: number | undefined
      readonly replace?: boolean | undefined
      readonly shared?: boolean | undefined
    },
  ): Promise<TableChange>
  /** Removes the caller's rows from this node. With `all`, the machine's owner removes everyone's. */
  unpublish(table: string, options?: { readonly all?: boolean }): Promise<TableChange>
}

/** Creates a client. `publishFetch` reaches the socket that identifies the publisher, if that is another one. */
export function createSqlClient(fetch: Fetch, publishFetch: Fetch = fetch): SqlClient {
  const base = 'http://roost/monitor'
  const read = async <Value>(response: Promise<Response>): Promise<Value> => (await (await response).json()) as Value
  const post = (body: object): RequestInit => ({
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  })
  const ask = (path: string, sql: string, { signal, ...options }: QueryOptions = {}): Promise<Response> =>
    fetch(base + path, { ...post({ sql, ...options }), ...(signal && { signal }) })
  const urlOf = (table: string): string => {
    if (/^\.*$/.test(table)) throw new RoostError('USAGE', `table name "${table}" is not valid`)
    return `${base}/tables/${encodeURIComponent(table)}`
  }
  return {
    query: (sql, options) => read(ask('/sql', sql, options)),
    explain: (sql, options) => read(ask('/sql/explain', sql, options)),
    async *follow(sql, options) {
      for await (const line of linesOf((await ask('/sql/follow', sql, options)).body)) {
        const result = JSON.parse(line) as SqlResult | { readonly error: unknown }
        if ('error' in result) throw errorFromRecord(result.error)
        yield result
      }
      throw new RoostError('DAEMON_UNREACHABLE', 'the daemon stopped while the query was being followed')
    },
    tables: () => read(fetch(`${base}/tables`)),
    publish: async (table, rows, options) => read(publishFetch(urlOf(table), post({ rows, ...options }))),
    unpublish: async (table, { all = false } = {}) =>
      read(publishFetch(`${urlOf(table)}?all=${all}`, { method: 'DELETE' })),
  }
}
