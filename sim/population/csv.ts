import { RoostError } from '../../overlay/error/index.ts'

/** A CSV row and the line on which it starts, counting from 1. */
export interface CsvRow {
  readonly line: number
  readonly cells: readonly string[]
}

export interface CsvTable {
  readonly header: readonly string[]
  readonly rows: readonly CsvRow[]
}

/** Enough to list a million machines. */
const ROW_COUNT_MAX = 1_000_000
const CELL_CHARS_MAX = 4_096

/**
 * Parses CSV with a header (RFC 4180; bare LF is also accepted). Throws `USAGE` with file and line for a missing
 * header, a duplicate column, a wrong number of cells, an unterminated quote or a table without rows.
 */
export function parseCsv(text: string, file: string): CsvTable {
  const records = splitRecords(text.replace(/^\uFEFF/, ''), file)
  const header = records.shift()
  if (header === undefined) throw malformed(file, 1, 'the file is empty; its first line must name the columns')
  for (const [index, name] of header.cells.entries()) {
    if (name.trim() === '') throw malformed(file, 1, `column ${index + 1} has no name`)
    if (header.cells.indexOf(name) !== index) throw malformed(file, 1, `duplicate column "${name}"`)
  }
  for (const { line, cells } of records)
    if (cells.length !== header.cells.length)
      throw malformed(file, line, `expected ${header.cells.length} cells, found ${cells.length}`)
  if (records.length === 0) throw malformed(file, 1, 'there are no rows below the header')
  return { header: header.cells.map((name) => name.trim()), rows: records }
}

/** Creates the error for an invalid line of an input file. */
export function malformed(file: string, line: number, what: string): RoostError {
  return new RoostError('USAGE', `${file}, line ${line}: ${what}`, {
    file,
    line,
    hint: 'fix the file; docs/guides/simulator.md describes the format',
  })
}

function splitRecords(text: string, file: string): CsvRow[] {
  const records: CsvRow[] = []
  let line = 1
  let place = 0
  while (place < text.length) {
    const start = line
    const cells: string[] = []
    let ends = false
    while (!ends) {
      const cell = readCell(text, place, file, line)
      if (cell.text.length > CELL_CHARS_MAX)
        throw malformed(file, line, `a cell has more than ${CELL_CHARS_MAX} characters`)
      cells.push(cell.text)
      line += cell.lineCount
      place = cell.end
      ends = text[place] !== ','
      place++
      if (ends && text[place - 1] === '\r') place++
    }
    line++
    if (cells.length > 1 || cells[0] !== '') records.push({ line: start, cells })
    if (records.length > ROW_COUNT_MAX + 1) throw malformed(file, line, `more than ${ROW_COUNT_MAX} rows`)
  }
  return records
}

/** Reads the cell at `start`. `end` is the position of the separator after it. */
function readCell(
  text: string,
  start: number,
  file: string,
  line: number,
): { readonly text: string; readonly end: number; readonly lineCount: number } {
  if (text[start] !== '"') {
    let end = start
    while (end < text.length && !',\n'.includes(text[end]!) && !text.startsWith('\r\n', end)) end++
    const cell = text.slice(start, end)
    if (cell.includes('"')) throw malformed(file, line, 'unexpected quote in an unquoted cell')
    return { text: cell.trim(), end, lineCount: 0 }
  }
  let cell = ''
  let end = start + 1
  for (;;) {
    const quote = text.indexOf('"', end)
    if (quote < 0) throw malformed(file, line, 'unterminated quote')
    cell += text.slice(end, quote)
    end = quote + 1
    if (text[end] !== '"') break
    cell += '"'
    end++
  }
  if (end < text.length && !',\r\n'.includes(text[end]!))
    throw malformed(file, line, 'unexpected text after a closing quote')
  return { text: cell, end, lineCount: cell.split('\n').length - 1 }
}
