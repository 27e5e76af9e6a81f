import type { Shape } from '../../env/index.ts'
import { weigh, type DefinedValue } from '../model/index.ts'
import { ROWS_COUNT_MAX, ROWS_WEIGHT_MAX, rowTaker } from './row-chunks.ts'

/**
 * A table whose snapshot is drawn while it goes on changing: a service that keeps its state in one has `snapshot` and `restore` from it.
 * While a snapshot is drawn, a row that changes is set aside as it was, until it has been drawn. So values are replaced, never
 * changed. A row weighs at most `ROW_WEIGHT_MAX`.
 *
 * A service with several tables begins all their snapshots in its own `snapshot`, before it gives the first chunk of one. To begin one takes
 * as long as there are keys: for a million and more of them there is `SortedTable`.
 */
export class SnapshotTable<Value extends DefinedValue> {
  readonly #value: Shape<Value>
  readonly #rows = new Map<string, Value>()
  readonly #drawings = new Set<Drawing<Value>>()

  /** `value` reads what a snapshot has of a row. */
  constructor(value: Shape<Value>) {
    this.#value = value
  }

  get size(): number {
    return this.#rows.size
  }
  get(key: string): Value | undefined {
    return this.#rows.get(key)
  }

  /** In the order in which keys came: the same at every replica, one that was restored too. */
  entries(): IterableIterator<[string, Value]> {
    return this.#rows.entries()
  }

  set(key: string, value: Value): void {
    this.#setAside(key)
    this.#rows.set(key, value)
  }

  delete(key: string): boolean {
    this.#setAside(key)
    return this.#rows.delete(key)
  }

  /** The table as it is now, some rows at a time. */
  snapshot(): IterableIterator<DefinedValue> {
    const drawing = new Drawing(this.#rows, () => this.#drawings.delete(drawing))
    this.#drawings.add(drawing)
    return drawing
  }

  /** Empties the table; what is returned takes the chunks of a snapshot. */
  restore(): (chunk: DefinedValue) => void {
    this.#rows.clear()
    return rowTaker(this.#value, (key, value) => this.#rows.set(key, value))
  }

  #setAside(key: string): void {
    for (const drawing of this.#drawings) drawing.setAside(key)
  }
}

/** One snapshot that is being drawn. */
class Drawing<Value extends DefinedValue> implements IterableIterator<DefinedValue> {
  readonly #rows: ReadonlyMap<string, Value>
  readonly #onOver: () => void
  /** The keys as they were, those that are drawn taken out. */
  readonly #left: Set<string>
  /** Rows that have changed since, as they were. */
  readonly #aside = new Map<string, Value>()

  constructor(rows: ReadonlyMap<string, Value>, onOver: () => void) {
    this.#rows = rows
    this.#left = new Set(rows.keys())
    this.#onOver = onOver
  }

  [Symbol.iterator](): this {
    return this
  }

  setAside(key: string): void {
    if (this.#left.has(key) && !this.#aside.has(key)) this.#aside.set(key, this.#rows.get(key)!)
  }

  next(): IteratorResult<DefinedValue> {
    const rows: [string, Value][] = []
    let weight = 0
    for (const key of this.#left) {
      const value = this.#aside.get(key) ?? this.#rows.get(key)!
      weight += weigh(value) + weigh(key)
      if (rows.length > 0 && (weight > ROWS_WEIGHT_MAX || rows.length === ROWS_COUNT_MAX)) break
      rows.push([key, value])
      this.#left.delete(key)
      this.#aside.delete(key)
    }
    if (rows.length > 0) return { value: rows as unknown as DefinedValue, done: false }
    return this.return()
  }

  /** It is not wanted to its end. */
  return(): IteratorResult<DefinedValue> {
    this.#left.clear()
    this.#aside.clear()
    this.#onOver()
    return { value: undefined, done: true }
  }
}
