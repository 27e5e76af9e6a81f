import { widthOf } from './width.ts'

type Row = Readonly<Record<string, string | number>>

const GAP_COLUMNS = 2
const SHORTENED_COLUMNS_MIN = 10
const ELLIPSIS = '...'

export interface Fitting {
  /** The terminal's width. */
  readonly width: number
  /** The columns whose cells may be shortened, each with the width below which other columns go first. */
  readonly elastic: Readonly<Record<string, number>>
  /** The columns that may be left out, least important first. Those with one value in all rows go before the others. */
  readonly optional: readonly string[]
}

/** Shortens cells and leaves out columns until a table fits a terminal, or nothing more can go. */
export function fitTable(
  rows: readonly Row[],
  wanted: readonly string[],
  { width, elastic, optional }: Fitting,
): { rows: Row[]; columns: string[] } {
  const cellsOf = (column: string): string[] => rows.map((row) => singleSpaced(String(row[column] ?? '')))
  const full = new Map(
    wanted.map((column) => [
      column,
      cellsOf(column).reduce((most, text) => Math.max(most, widthOf(text)), column.length),
    ]),
  )
  const widths = new Map(wanted.map((column) => [column, Math.min(full.get(column)!, elastic[column] ?? Infinity)]))
  const room = (): number => [...widths.values()].reduce((left, one) => left - one - GAP_COLUMNS, width + GAP_COLUMNS)
  const varies = (column: string): number => Number(rows.length === 1 || new Set(cellsOf(column)).size > 1)
  for (const column of optional.toSorted((one, other) => varies(one) - varies(other)))
    if (room() < 0) widths.delete(column)
  const stretched = Object.keys(elastic).filter((column) => widths.has(column))
  for (const [at, column] of stretched.entries()) {
    // Spare room goes to the first column that can use it, and a lack of room is shared.
    const share = room() < 0 ? Math.floor(room() / (stretched.length - at)) : room()
    widths.set(column, Math.min(full.get(column)!, Math.max(SHORTENED_COLUMNS_MIN, widths.get(column)! + share)))
  }
  const fitted = (row: Row): Row =>
    Object.fromEntries(stretched.map((column) => [column, shortened(String(row[column] ?? ''), widths.get(column)!)]))
  return { rows: rows.map((row) => ({ ...row, ...fitted(row) })), columns: [...widths.keys()] }
}

/** Puts a text on one line of at most `width` columns. It cuts the middle, because commands often differ in their last words. */
export function shortened(text: string, width: number): string {
  const line = singleSpaced(text)
  if (widthOf(line) <= width) return line
  const chars = Array.from(line)
  const start = charsWithin(chars, Math.floor(width / 3)).join('')
  const end = charsWithin(chars.toReversed(), width - widthOf(start) - ELLIPSIS.length)
  return start + ELLIPSIS + end.reverse().join('')
}

function charsWithin(chars: readonly string[], width: number): string[] {
  let left = width
  const count = chars.findIndex((char) => {
    left -= widthOf(char)
    return left < 0
  })
  return chars.slice(0, count)
}

function singleSpaced(text: string): string {
  return text.replaceAll(/\s+/g, ' ')
}
