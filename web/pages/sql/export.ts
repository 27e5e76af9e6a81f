export type Cell = string | number | null

export interface Rows {
  readonly columns: readonly string[]
  readonly rows: readonly (readonly Cell[])[]
}

/**
 * Formats rows as CSV (RFC 4180) for a spreadsheet. The byte order mark makes Excel read UTF-8. Text that a spreadsheet
 * would run as a formula gets a leading apostrophe, because other members choose the names of jobs and machines.
 */
export function toCsv({ columns, rows }: Rows): string {
  // Readers skip blank lines, so a row that is one NULL needs quotes.
  return `\uFEFF${[columns, ...rows].map((row) => `${row.map(csvField).join(',') || '""'}\r\n`).join('')}`
}

function csvField(cell: Cell): string {
  if (typeof cell !== 'string') return String(cell ?? '')
  const text = /^([\t\r]|\s*[=+\-@])/.test(cell) && !/^-\d+$/.test(cell) ? `'${cell}` : cell
  return /^$|[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}

/** Formats rows as a JSON array of objects. A repeated column name gets a suffix, so that no value is lost. */
export function toJson({ columns, rows }: Rows): string {
  const keys: string[] = []
  for (const name of columns) {
    let key = name
    for (let suffix = 1; keys.includes(key) || (key !== name && columns.includes(key)); suffix++)
      key = `${name}:${suffix}`
    keys.push(key)
  }
  const objects = rows.map((row) => Object.fromEntries(keys.map((key, index) => [key, row[index]])))
  return `${JSON.stringify(objects, undefined, 2)}\n`
}
