import { createRequire } from 'node:module'
import type stringWidth from 'string-width'
import { printable } from './printable.ts'

export type Cell = string | number

/** Rows under upper-case headers, as wide as their content, numbers to the right. No line is drawn; two spaces stand between columns. */
export function formatTable(rows: readonly Readonly<Record<string, Cell>>[], columns: readonly string[]): string {
  const padded = columns.map((column) => {
    const texts = [column.toUpperCase(), ...rows.map((row) => cellText(row[column]))]
    const widths = texts.map(widthOf)
    const widest = widths.reduce((most, width) => Math.max(most, width))
    const isNumeric = rows.every((row) => typeof row[column] === 'number')
    return texts.map((text, line) => {
      const gap = ' '.repeat(widest - widths[line]!)
      return isNumeric ? gap + text : text + gap
    })
  })
  const lines = Array.from({ length: 1 + rows.length }, (_, line) => padded.map((texts) => texts[line]).join('  '))
  return lines.map((line) => line.trimEnd()).join('\n')
}

/** Loaded with the first text that is not ASCII, which most commands never meet. */
let measure: typeof stringWidth | undefined

/** In columns of a terminal. */
function widthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length
  measure ??= (createRequire(import.meta.url)('string-width') as { default: typeof stringWidth }).default
  return measure(text)
}

/** A missing value shows as `-`, so that columns can be counted by programs too. */
function cellText(cell: Cell | undefined): string {
  const text = printable(String(cell ?? '')).replace(/\s+/g, ' ')
  return text === '' ? '-' : text
}
