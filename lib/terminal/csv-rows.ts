import { createRequire } from 'node:module'
import type * as CsvParse from 'csv-parse/sync'

/** A CSV row and the line on which it starts, counting from 1. */
export interface CsvRow {
  readonly line: number
  readonly cells: readonly string[]
}

export interface CsvDialect {
  readonly separator: string
  /** Whether spaces around a cell are dropped. Those inside quotes never are. */
  readonly isPadded: boolean
  /** Whether an unquoted cell may contain a quote, as in `3.5" disk`. */
  readonly allowsBareQuotes?: boolean
  readonly fault: (line: number, problem: string) => Error
}

const AFTER_QUOTE = 'unexpected text after a closing quote'
const PROBLEMS: Partial<Record<CsvParse.CsvErrorCode, string>> = {
  CSV_QUOTE_NOT_CLOSED: 'unterminated quote',
  INVALID_OPENING_QUOTE: 'unexpected quote in an unquoted cell',
  CSV_INVALID_CLOSING_QUOTE: AFTER_QUOTE,
  CSV_NON_TRIMABLE_CHAR_AFTER_CLOSING_QUOTE: AFTER_QUOTE,
}

/** Passes each row of CSV (RFC 4180) with CRLF or LF line endings to `visit`, which may throw. Skips empty lines. */
export function readCsvRows(text: string, dialect: CsvDialect, visit: (row: CsvRow) => void): void {
  // Few commands read tables, so the others do not load the parser.
  const { parse, CsvError } = createRequire(import.meta.url)('csv-parse/sync') as typeof CsvParse
  let linesCount = 0
  const take = (record: string[], { raw = '', empty_lines: emptyCount }: CsvParse.InfoRecord): undefined => {
    const line = linesCount + emptyCount + 1
    const isQuoted = (cell: string): boolean => raw.includes(`"${cell.replaceAll('"', '""')}"`)
    const cells = record.map((cell) => {
      if (!cell.startsWith('"') || isQuoted(cell)) return cell
      // `relax_quotes` keeps the quotes of a cell that goes on after them, and so would hide a missing quote.
      const [, inner] = /^"(.*)" +$/s.exec(cell) ?? []
      if (inner === undefined || !isQuoted(inner)) throw dialect.fault(line, AFTER_QUOTE)
      return inner
    })
    if (cells.length > 1 || cells[0] !== '') visit({ line, cells })
    linesCount += cells.join('').split('\n').length
  }
  try {
    parse(text, {
      delimiter: dialect.separator,
      record_delimiter: ['\r\n', '\n'],
      trim: dialect.isPadded,
      relax_quotes: dialect.allowsBareQuotes ?? false,
      relax_column_count: true,
      skip_empty_lines: true,
      raw: true,
      on_record: (row, info) => take((row as unknown as { record: string[] }).record, info),
    })
  } catch (thrown) {
    if (!(thrown instanceof CsvError)) throw thrown
    throw dialect.fault(linesCount + Number(thrown['empty_lines']) + 1, PROBLEMS[thrown.code] ?? thrown.message)
  }
}
