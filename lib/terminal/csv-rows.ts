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

/** Splits CSV (RFC 4180) with CRLF or LF line endings into rows. Skips empty lines. */
export function* csvRows(text: string, dialect: CsvDialect): Generator<CsvRow, undefined, void> {
  let line = 1
  let place = 0
  while (place < text.length) {
    const start = line
    const cells: string[] = []
    let ends = false
    while (!ends) {
      const cell = readCell(text, place, dialect, line)
      cells.push(cell.text)
      line += cell.lineCount
      place = cell.end
      ends = text[place] !== dialect.separator
      place++
      if (ends && text[place - 1] === '\r') place++
    }
    line++
    if (cells.length > 1 || cells[0] !== '') yield { line: start, cells }
  }
}

/** Reads the cell at `start`. `end` is the position of the separator after it. */
function readCell(
  text: string,
  start: number,
  { separator, isPadded, allowsBareQuotes, fault }: CsvDialect,
  line: number,
): { readonly text: string; readonly end: number; readonly lineCount: number } {
  let end = start
  if (isPadded) while (text[end] === ' ') end++
  if (text[end] !== '"') {
    while (end < text.length && text[end] !== separator && text[end] !== '\n' && !text.startsWith('\r\n', end)) end++
    const cell = text.slice(start, end)
    if (!allowsBareQuotes && cell.includes('"')) throw fault(line, 'unexpected quote in an unquoted cell')
    return { text: isPadded ? cell.trim() : cell, end, lineCount: 0 }
  }
  let cell = ''
  for (end++; ; end++) {
    const quote = text.indexOf('"', end)
    if (quote < 0) throw fault(line, 'unterminated quote')
    cell += text.slice(end, quote)
    end = quote + 1
    if (text[end] !== '"') break
    cell += '"'
  }
  while (text[end] === ' ') end++
  if (end < text.length && !`${separator}\r\n`.includes(text[end]!))
    throw fault(line, 'unexpected text after a closing quote')
  return { text: cell, end, lineCount: cell.split('\n').length - 1 }
}
