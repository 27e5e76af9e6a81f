/** A table that a plugin supplies to `roost sql`. Any node can ask for its rows, so they may hold only what `TableRead.reader` may see. */
export interface Table extends TableSchema {
  /** Yields the rows. A slow source should be asynchronous, so that the daemon stays responsive. */
  rows(read: TableRead): Iterable<TableRow> | AsyncIterable<TableRow>
  /** For a table that is only appended to: returns a number that grows with each append. See `TableRead.after`. */
  position?(): number
}

export interface TableSchema {
  readonly name: string
  readonly description: string
  readonly columns: readonly TableColumn[]
  /** Set if one node can list the whole grid's rows. By default, every node is asked for its own. */
  readonly isGridWide?: boolean
  /** The column that identifies a row, if several nodes may hold copies of it. One node must not yield a key twice. */
  readonly key?: string
}

export interface TableColumn {
  /** Lower-case letters, digits and underscores. */
  readonly name: string
  /** The SQLite affinity. `ANY` has none. */
  readonly type: 'TEXT' | 'INTEGER' | 'REAL' | 'ANY'
  readonly description: string
}

/** Values by column name. A missing value is NULL, a boolean is 0 or 1, and an object or array is JSON text. */
export type TableRow = Readonly<Record<string, unknown>>

export interface TableRead {
  /** The id of the member who runs the query, if that is proven. */
  readonly reader?: string | undefined
  /** What the query's filter implies, by column. A table may use this to skip rows, and need not. */
  readonly bounds: ReadonlyMap<string, ColumnBounds>
  /** Set when a query is followed. A table with `position` then yields the rows after it, up to and including `until`. */
  readonly after?: number | undefined
  readonly until?: number | undefined
  /** Reports a part of the table that should exist. The result is incomplete unless some node serves it. */
  report(partition: TablePartition): void
}

/** An inclusive range for a numeric column, or the possible values of a text column. */
export interface ColumnBounds {
  readonly min?: number
  readonly max?: number
  readonly values?: readonly string[]
}

export interface TablePartition {
  /** Identifies the part on all nodes. For a part that belongs to a node, use that node's id. */
  readonly id: string
  /** Why this node cannot serve the part. Absent if it does. */
  readonly problem?: string
}
