import { readCsvRows, type CsvDialect, type CsvRow } from '../../lib/terminal/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { COLUMN_CHARS_MAX, COLUMNS_COUNT_MAX, ELEMENTS_COUNT_MAX } from '../protocol/index.ts'

/** In order of preference: a table with semicolons often has commas in its cells, but rarely the reverse. */
const SEPARATORS = ['\t', ';', ',', '|']
/** How many rows are examined to find the separator and the header. */
const SAMPLE_COUNT = 30
/** The most rows that a job can use, with the header and the titles above it. */
const ROWS_COUNT_MAX = ELEMENTS_COUNT_MAX + SAMPLE_COUNT
const NUMBER = /^\s*[-+]?[.,]?\d[\d.,]*(e[-+]?\d+)?\s*$/i

interface Table {
  readonly columns: readonly string[]
  /** Each has one cell per column. */
  readonly rows: readonly CsvRow[]
}

/** Parses a parameter table with LF line endings. Cells stay text. Adds to `notes` what it skips, except blanks. */
export function parseTable(source: string, label: string, notes: string[]): Table {
  const fault = (line: number, problem: string): RoostError =>
    new RoostError('FILE_UNREADABLE', `${label}:${line}: ${problem}`, {
      hint: 'give a CSV or TSV file with a row of column names, and then one row for each run',
    })
  const [directive = '', declared] = /^"?sep=(.)"?[,;\t]*(?=\n)/i.exec(source) ?? []
  const text = source.slice(directive.length)
  const dialect = detectDialect(text, declared === undefined ? SEPARATORS : [declared], fault)
  const all = filledRows(text, dialect, label)
  const headerAt = headerIndex(all)
  const [header, ...body] = all.slice(headerAt)
  if (!header) throw fault(1, 'the table is empty')
  if (headerAt > 0) notes.push(`${label}:${header.line}: this is taken as the header; the text above it is skipped`)
  const names = header.cells.map((cell) => cell.trim().replaceAll(/\s+/g, ' ').normalize())
  const columns = names.filter(Boolean)
  if (columns.every((name) => NUMBER.test(name))) throw fault(header.line, 'expected column names, but found numbers')
  const problem = problemWith(columns)
  if (problem !== undefined) throw fault(header.line, problem)
  for (const [at, name] of names.slice(0, COLUMNS_COUNT_MAX).entries())
    if (name === '' && body.some(({ cells }) => cells[at]?.trim()))
      notes.push(`${label}:${header.line}: column ${at + 1} has no name, and is skipped`)
  const width = names.findLastIndex(Boolean) + 1
  const rows = body.map(({ line, cells }) => {
    if (cells.length < width) throw fault(line, `expected ${width} cells, found ${cells.length}`)
    if (cells.slice(names.length).some((cell) => cell.trim()))
      throw fault(
        line,
        `found ${cells.length} cells, but the header on line ${header.line} has ${names.length}; quote cells that contain ${JSON.stringify(dialect.separator)}`,
      )
    if (width > 1 && names.every((name, at) => name === (cells[at] ?? '')))
      throw fault(line, 'this row repeats the header')
    return { line, cells: cells.filter((_, at) => names[at]) }
  })
  return { columns, rows: rows.filter((row) => filledCount(row) > 0) }
}

/** Reads the rows that are not blank. Stops early if there are too many, because they would fill the heap. */
function filledRows(text: string, dialect: CsvDialect, label: string): CsvRow[] {
  const rows: CsvRow[] = []
  readCsvRows(text, dialect, (row) => {
    if (filledCount(row) > 0) rows.push(row)
    if (rows.length > ROWS_COUNT_MAX)
      throw new RoostError('USAGE', `${label} has more than ${ELEMENTS_COUNT_MAX} rows`, {
        hint: 'split it over several jobs',
      })
  })
  return rows
}

function problemWith(columns: readonly string[]): string | undefined {
  if (columns.length > COLUMNS_COUNT_MAX) return `there are more than ${COLUMNS_COUNT_MAX} columns`
  for (const [at, name] of columns.entries()) {
    if (name.length > COLUMN_CHARS_MAX) return `a column name has more than ${COLUMN_CHARS_MAX} characters`
    if (/[{}]/.test(name)) return `the column name "${name}" has braces; remove them`
    if (columns.indexOf(name) < at) return `two columns are named "${name}"; rename one`
  }
  return undefined
}

/** Chooses the separator that gives the most rows the width of the header. */
function detectDialect(text: string, separators: readonly string[], fault: CsvDialect['fault']): CsvDialect {
  const plain = { isPadded: false, allowsBareQuotes: true, fault }
  let best = { score: 0, dialect: { ...plain, separator: separators.length === 1 ? separators.join('') : ',' } }
  for (const separator of separators) {
    const rows = sampleOf(text, { ...plain, separator })
    const names = rows[headerIndex(rows)]?.cells ?? []
    const score = names.length > 1 ? rows.filter(({ cells }) => cells.length === names.length).length : 0
    // A table that was typed as `a, b` has spaces that are not part of its cells.
    const isPadded = names.slice(1).every((name) => name.startsWith(' '))
    if (score > best.score) best = { score, dialect: { ...plain, separator, isPadded } }
  }
  return best.dialect
}

function sampleOf(text: string, dialect: CsvDialect): CsvRow[] {
  const rows: CsvRow[] = []
  try {
    readCsvRows(text, dialect, (row) => {
      if (filledCount(row) > 0) rows.push(row)
      if (rows.length === SAMPLE_COUNT) throw new RangeError('the sample is complete')
    })
  } catch {
    // The sample is complete, the separator is wrong, or the error recurs when the whole table is read.
  }
  return rows
}

/** Finds the header below any titles and comments. A single word is not a title, but the name of the only column. */
function headerIndex(rows: readonly CsvRow[]): number {
  const sample = rows.slice(0, SAMPLE_COUNT)
  const isTitle = (row: CsvRow): boolean => filledCount(row) === 1 && /^#|\S\s+\S/.test(row.cells.join(''))
  const at = sample.findIndex((row) => !isTitle(row))
  const below = sample.slice(at)
  return at > 0 && below.length > 1 && below.slice(0, 2).every((row) => filledCount(row) > 1) ? at : 0
}

function filledCount({ cells }: CsvRow): number {
  return cells.filter((cell) => cell.trim() !== '').length
}
