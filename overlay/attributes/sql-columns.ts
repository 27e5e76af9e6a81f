export type ColumnType = 'TEXT' | 'INTEGER' | 'REAL' | 'ANY'

/** Expands a compact definition of a SQL table's columns: `{ cores: ['INTEGER', 'Logical CPUs'] }`. */
export function tableColumns(
  definitions: Readonly<Record<string, readonly [type: ColumnType, description: string]>>,
): { readonly name: string; readonly type: ColumnType; readonly description: string }[] {
  return Object.entries(definitions).map(([name, [type, description]]) => ({ name, type, description }))
}
