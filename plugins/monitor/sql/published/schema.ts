import type { TableSchema } from '../../../../overlay/contract/index.ts'
import { tableColumns } from '../../../../overlay/index.ts'
import { NAME } from '../wire.ts'

/** The columns that the daemon adds to each published row. */
const ADDED_COLUMNS = tableColumns({
  published_at: ['REAL', 'When the row was published'],
  publisher: ['TEXT', 'Member who published it, or who owns the job that did'],
  publisher_id: ['TEXT', "That member's id"],
  job_id: ['TEXT', 'Job that published it, if any'],
  node: ['TEXT', 'Node that stores it'],
  node_id: ['TEXT', "That node's id"],
})

export const CATALOG: TableSchema = {
  name: 'published_columns',
  description: 'The columns of published tables, by node and publisher',
  columns: tableColumns({
    table_name: ['TEXT', 'Published table'],
    column_name: ['TEXT', 'One of its columns'],
    publisher: ['TEXT', 'Member whose rows have the column'],
    node: ['TEXT', 'Node that stores those rows'],
  }),
}

/** Names that SQLite or roost gives a meaning, even on a node that lacks the plugin. */
const RESERVED_TABLE =
  /^(?:nodes|metrics|jobs|units|usage|volumes|applications|net_links|published_columns|dbstat|jsonb?_(?:each|tree)|(?:sqlite_|pragma_|fts\d).*)$/
const RESERVED_COLUMN = /^(?:true|false|rowid|current_(?:date|time|timestamp))$/

export function isTableName(name: unknown): name is string {
  return typeof name === 'string' && NAME.test(name) && !RESERVED_TABLE.test(name)
}

export function isColumnName(name: unknown): name is string {
  return (
    typeof name === 'string' &&
    NAME.test(name) &&
    !RESERVED_COLUMN.test(name) &&
    !ADDED_COLUMNS.some((added) => added.name === name)
  )
}

/** Describes a published table. Its columns have no affinity, so publishers need not agree on types. */
export function publishedSchema(name: string, columns: readonly string[]): TableSchema {
  return {
    name,
    description: 'Published rows',
    columns: [...columns.map((column) => ({ name: column, type: 'ANY' as const, description: '' })), ...ADDED_COLUMNS],
  }
}
