import type { Output } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import {
  chooseFormat,
  csvRecord,
  printableJson,
  printableLine,
  widthOf,
  writeExport,
} from '../../../../lib/terminal/index.ts'
import type { SqlResult } from '../../sql/index.ts'

export interface PrintOptions {
  readonly format?: string
  readonly csv?: true
  readonly allowPartial?: true
}

type Cell = SqlResult['rows'][number][number]

/** Longer cells are printed in full, but do not widen their column. */
const WIDTH_MAX = 200

/** Prints results in the chosen format. Consecutive results with the same columns share one header. */
export class Printer {
  readonly format: string
  readonly #output: Output
  readonly #allowsPartial: boolean
  #header = ''
  #widths: number[] = []

  constructor(output: Output, { format, csv, allowPartial }: PrintOptions) {
    this.format = chooseFormat(output, { format, csv })
    this.#output = output
    this.#allowsPartial = allowPartial ?? false
  }

  /** Prints a table, or in JSON, `document` on one line. */
  print({ columns, rows }: Pick<SqlResult, 'columns' | 'rows'>, document: unknown): void {
    if (this.format === 'json') return this.json(document)
    const isFirst = this.#header !== JSON.stringify(columns)
    if (isFirst) [this.#header, this.#widths] = [JSON.stringify(columns), []]
    if (this.format === 'csv') {
      const text = (isFirst ? [columns, ...rows] : rows).map(csvRecord).join('')
      return this.#write(text)
    }
    const lines = (isFirst ? [columns.map((name) => name.toUpperCase()), ...rows] : rows).map((row) =>
      row.map(tableCell),
    )
    this.#widths = columns.map((_, at) =>
      lines.reduce((most, line) => Math.max(most, Math.min(WIDTH_MAX, widthOf(line[at] ?? ''))), this.#widths[at] ?? 0),
    )
    const isNumeric = columns.map(
      (_, at) => rows.some((row) => typeof row[at] === 'number') && !rows.some((row) => typeof row[at] === 'string'),
    )
    const pad = (text: string, at: number): string => {
      const gap = ' '.repeat(Math.max(0, (this.#widths[at] ?? 0) - widthOf(text)))
      return isNumeric[at] ? gap + text : text + gap
    }
    this.#write(lines.map((line) => `${line.map(pad).join('  ').trimEnd()}\n`).join(''))
  }

  json(document: unknown): void {
    if (this.#output.json) this.#output.record(document)
    else this.#write(`${printableJson(document)}\n`)
  }

  warn(unreached: SqlResult['unreached']): void {
    for (const { name, reason } of unreached) this.#output.progress(`no rows from ${name}: ${reason}`, 'warning')
  }

  /** Names the nodes that did not answer. Throws `PEER_UNREACHABLE` if there are any, unless that is allowed. */
  finish(unreached: SqlResult['unreached']): void {
    this.warn(unreached)
    if (unreached.length === 0 || this.#allowsPartial) return
    throw new RoostError(
      'PEER_UNREACHABLE',
      `the result is incomplete without ${unreached.map(({ name }) => name).join(', ')}`,
      {
        hint: 'see `roost nodes`, or accept such a result with --allow-partial',
        data: { unreached },
      },
    )
  }

  #write(text: string): void {
    writeExport(this.#output, text)
  }
}

/** Formats a cell on one line, and a fraction with the 15 digits that are free of rounding noise. */
function tableCell(cell: Cell): string {
  if (typeof cell === 'number') return String(Number.isInteger(cell) ? cell : Number(cell.toPrecision(15)))
  return cell === null ? '-' : printableLine(cell) || "''"
}
