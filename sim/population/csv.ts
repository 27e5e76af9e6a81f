import { readCsvRows, type CsvRow } from '../../lib/terminal/index.ts'
import { RoostError } from '../../overlay/error/index.ts'

export type { CsvRow }

export interface CsvTable {
  readonly header: readonly string[]
  readonly headerLine: number
  readonly rows: readonly CsvRow[]
  /** Describes what was left out. */
  readonly warnings: readonly string[]
}

/** The maximum number of rows in a CSV file, enough to list a million machines. */
const ROW_COUNT_MAX = 1_000_000
const CELL_CHARS_MAX = 4_096
/** How far from the top of a file the header may be. */
const HEADER_LINES_MAX = 10

interface Source {
  readonly file: string
  readonly separator: string
}

/**
 * Parses CSV with a header (RFC 4180). Also accepts semicolons, tabs, bare LF, a title row, Excel's `sep=`
 * line and the unnamed index column of pandas and R.
 * Throws `USAGE` with file and line for a missing header, a duplicate column, a wrong number of cells, a decimal
 * comma, an unterminated quote or a table without rows.
 */
export function parseCsv(text: string, file: string): CsvTable {
  const table = text.replace(/^sep=[,;\t](?=\r?\n)/i, '')
  if (!table.includes('\n') && table.trimEnd().includes('\r'))
    throw malformed(file, 1, 'the file has CR line endings; convert it with `mac2unix`')
  const separator = detectSeparator(table)
  const records = withoutTrailingSeparator(splitRecords(table, { file, separator }))
  const header = takeHeader(records, file)
  if (header === undefined) throw malformed(file, 1, 'the file is empty; its first line must name the columns')
  const hasIndex = header.cells[0] === '' && records.every(({ cells }) => /^\d*$/.test(cells[0] ?? ''))
  const skipCount = hasIndex ? 1 : 0
  for (const [index, name] of header.cells.entries()) {
    if (index >= skipCount && name.trim() === '') throw malformed(file, header.line, `column ${index + 1} has no name`)
    if (header.cells.indexOf(name) !== index) throw malformed(file, header.line, `duplicate column "${name}"`)
  }
  for (const { line, cells } of records)
    if (cells.length !== header.cells.length)
      throw malformed(file, line, `expected ${header.cells.length} cells, found ${cells.length}`)
  if (separator !== ',') refuseDecimalCommas(records, file)
  if (records.length === 0) throw malformed(file, header.line, 'there are no rows below the header')
  return {
    header: header.cells.slice(skipCount).map((name) => name.trim()),
    headerLine: header.line,
    rows: hasIndex ? records.map(({ line, cells }) => ({ line, cells: cells.slice(1) })) : records,
    warnings: hasIndex ? [`${file}: the first column has no name, and was ignored as row numbers.`] : [],
  }
}

/**
 * Splits a table that need not have a header, as measurement tools write them: cells may also be separated by spaces, and
 * lines that start with `#` are comments. Empty rows are dropped.
 */
export function parseRows(text: string, file: string): CsvRow[] {
  const table = text.replaceAll(/\r\n?/g, '\n').replaceAll(/^(#.*|sep=.)$/gm, '')
  const lastLine = table.slice(table.trimEnd().lastIndexOf('\n') + 1)
  const separator = ['\t', ';', ','].find((one) => lastLine.includes(one))
  const separated = separator ? table : table.replaceAll(/ +/g, ',').replaceAll(/^,|,$/gm, '')
  return splitRecords(separated, { file, separator: separator ?? ',' }).filter(({ cells }) => cells.some(Boolean))
}

/** Drops the empty last cell of a table in which every line ends with a separator. */
function withoutTrailingSeparator(records: CsvRow[]): CsvRow[] {
  if (!records.every(({ cells }) => cells.at(-1) === '')) return records
  return records.map(({ line, cells }) => ({ line, cells: cells.slice(0, -1) }))
}

/** Returns the first separator in the first line that looks like a list of column names. */
function detectSeparator(text: string): string {
  const lines = text.split('\n', HEADER_LINES_MAX)
  for (const line of lines) {
    const [, separator] = /^ *"?[\w.-]+"? *([,;\t]) *"?[A-Za-z_][\w.-]*"? *(?:\1|\r?$)/.exec(line) ?? []
    if (separator !== undefined) return separator
  }
  return /[,;\t]/.exec(lines[0]!)?.[0] ?? ','
}

/** Removes and returns the header, skipping title rows and empty rows above it. */
function takeHeader(records: CsvRow[], file: string): CsvRow | undefined {
  const index = records.slice(0, HEADER_LINES_MAX).findIndex(({ cells }) => cells.filter(Boolean).length > 1)
  if (index <= 0) return records.shift()
  // A single word could also be the header of a one-column table with a stray separator further down.
  const { line, cells } = records[0]!
  if (/^[\w.-]+$/.test(cells.join('')))
    throw malformed(
      file,
      line,
      `this row names one column, but line ${records[index]!.line} has more; if it is a title row, remove it`,
    )
  return records.splice(0, index + 1).at(-1)
}

/** Rejects numbers such as `2,5`, which would otherwise be read as text. */
function refuseDecimalCommas(rows: readonly CsvRow[], file: string): void {
  for (const { line, cells } of rows) {
    const number = cells.find((cell) => /^[-+]?\d+,\d+(e[-+]?\d+)?$/i.test(cell))
    if (number) throw malformed(file, line, `"${number}" has a comma; use a decimal point and no thousands separators`)
  }
}

/** Throws `USAGE` if the last of several rows is a spreadsheet's row of totals. */
export function refuseTotals(rows: readonly CsvRow[], file: string): void {
  const last = rows.at(-1)
  if (last && rows.length > 1 && /^((grand )?totals?|sum):?$/i.test(last.cells.find(Boolean) ?? ''))
    throw malformed(file, last.line, 'this looks like a row of totals; remove it')
}

/** Creates the error for an invalid line of an input file. */
export function malformed(file: string, line: number, what: string): RoostError {
  return new RoostError('USAGE', `${file}, line ${line}: ${what}`, {
    file,
    line,
    hint: 'fix the file; docs/reference/simulator.md describes the format',
  })
}

function splitRecords(text: string, { file, separator }: Source): CsvRow[] {
  const records: CsvRow[] = []
  const fault = (line: number, problem: string): RoostError => malformed(file, line, problem)
  readCsvRows(text, { separator, isPadded: true, fault }, (row) => {
    if (row.cells.some((cell) => cell.length > CELL_CHARS_MAX))
      throw fault(row.line, `a cell has more than ${CELL_CHARS_MAX} characters`)
    if (records.length > ROW_COUNT_MAX) throw fault(row.line, `more than ${ROW_COUNT_MAX} rows`)
    records.push(row)
  })
  return records
}
