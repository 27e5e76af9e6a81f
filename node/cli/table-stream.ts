import type { Output } from '../../overlay/contract/index.ts'
import { formatTable, type Cell } from './table.ts'

type Row = Readonly<Record<string, Cell>>

/** How long rows are buffered, so that rows that arrive together get the same column widths. */
const BUFFER_MS = 50

/**
 * Prints a table incrementally. Each column is as wide as its longest cell so far, so later rows line up unless they
 * are wider.
 */
export class TableStream<Item> {
  readonly #output: Output
  readonly #columns: readonly string[]
  readonly #rowsOf: (items: readonly Item[]) => readonly Row[]
  #waiting: Item[] = []
  #timer: NodeJS.Timeout | undefined
  /** The longest cell so far in each column. Undefined before the first row. */
  #longest: Row | undefined

  constructor(output: Output, columns: readonly string[], rowsOf: (items: readonly Item[]) => readonly Row[]) {
    this.#output = output
    this.#columns = columns
    this.#rowsOf = rowsOf
  }

  add(item: Item): void {
    this.#waiting.push(item)
    this.#timer ??= setTimeout(() => this.flush(), BUFFER_MS)
  }

  /** Prints the buffered rows. */
  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#waiting.length === 0) return
    const rows = this.#rowsOf(this.#waiting)
    this.#waiting = []
    // A hidden row of the longest cells sets the minimum column widths.
    const model = this.#longest === undefined ? [] : [this.#longest]
    const lines = formatTable([...model, ...rows], this.#columns).split('\n')
    this.#output.line(lines.slice(model.length * 2).join('\n'))
    this.#longest = Object.fromEntries(
      this.#columns.map((column) => [column, longestCell([...model, ...rows], column)]),
    )
  }
}

function longestCell(rows: readonly Row[], column: string): Cell {
  let longest: Cell = ''
  for (const row of rows) {
    const cell = row[column] ?? ''
    if (String(cell).length > String(longest).length) longest = cell
  }
  return longest
}
