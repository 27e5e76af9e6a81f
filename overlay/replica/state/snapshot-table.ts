import type { Shape } from '../../env/index.ts'
import { weigh, type DefinedValue } from '../model/index.ts'
import { ROWS_COUNT_MAX, ROWS_WEIGHT_MAX, requireLoadable, rowLoader } from './row-chunks.ts'

/**
 * A map with copy-on-write snapshots, from which a service can take its `snapshot` and `restore`. If a row changes
 * during a snapshot, its old value is kept until it has been read. Values must therefore be replaced, never mutated. A
 * row weighs at most `ROW_WEIGHT_MAX`.
 *
 * A service with several tables must start all their snapshots before it yields the first chunk. Starting one takes
 * linear time, so use `SortedTable` for a million keys or more.
 */
export class SnapshotTable<Value extends DefinedValue> {
  readonly #value: Shape<Value>
  readonly #isWriteChecked: boolean
  readonly #rows = new Map<string, Value>()
  readonly #iterators = new Set<SnapshotIterator<Value>>()

  /** `value` validates the values in a snapshot, and those that are set unless the service `checksWrites` itself. */
  constructor(value: Shape<Value>, { checksWrites = false }: { readonly checksWrites?: boolean } = {}) {
    this.#value = value
    this.#isWriteChecked = checksWrites
  }

  get size(): number {
    return this.#rows.size
  }
  get(key: string): Value | undefined {
    return this.#rows.get(key)
  }

  /** Returns the rows in insertion order, which is the same on every replica, even after a restore. */
  entries(): IterableIterator<[string, Value]> {
    return this.#rows.entries()
  }

  /** Throws, and changes nothing, if a snapshot with this row could not be loaded. */
  set(key: string, value: Value): void {
    if (!this.#isWriteChecked) requireLoadable(key, value, this.#value)
    this.#preserve(key)
    this.#rows.set(key, value)
  }

  delete(key: string): boolean {
    this.#preserve(key)
    return this.#rows.delete(key)
  }

  /** Returns the current contents in chunks. Later changes do not affect them. */
  snapshot(): IterableIterator<DefinedValue> {
    const iterator = new SnapshotIterator(this.#rows, () => this.#iterators.delete(iterator))
    this.#iterators.add(iterator)
    return iterator
  }

  /** Clears the table and returns a function that loads snapshot chunks. */
  restore(): (chunk: DefinedValue) => void {
    this.#rows.clear()
    return rowLoader(this.#value, (key, value) => this.#rows.set(key, value))
  }

  #preserve(key: string): void {
    for (const iterator of this.#iterators) iterator.preserve(key)
  }
}

/** An iterator over one snapshot. */
class SnapshotIterator<Value extends DefinedValue> implements IterableIterator<DefinedValue> {
  readonly #rows: ReadonlyMap<string, Value>
  readonly #onOver: () => void
  /** The snapshot's keys that have not been read yet. */
  readonly #left: Set<string>
  /** The original values of unread rows that have changed. */
  readonly #originals = new Map<string, Value>()

  constructor(rows: ReadonlyMap<string, Value>, onOver: () => void) {
    this.#rows = rows
    this.#left = new Set(rows.keys())
    this.#onOver = onOver
  }

  [Symbol.iterator](): this {
    return this
  }

  preserve(key: string): void {
    if (this.#left.has(key) && !this.#originals.has(key)) this.#originals.set(key, this.#rows.get(key)!)
  }

  next(): IteratorResult<DefinedValue> {
    const rows: [string, Value][] = []
    let weight = 0
    for (const key of this.#left) {
      const value = this.#originals.get(key) ?? this.#rows.get(key)!
      weight += weigh(value) + weigh(key)
      if (rows.length > 0 && (weight > ROWS_WEIGHT_MAX || rows.length === ROWS_COUNT_MAX)) break
      rows.push([key, value])
      this.#left.delete(key)
      this.#originals.delete(key)
    }
    if (rows.length > 0) return { value: rows as unknown as DefinedValue, done: false }
    return this.return()
  }

  /** Releases the snapshot, possibly before it has been read completely. */
  return(): IteratorResult<DefinedValue> {
    this.#left.clear()
    this.#originals.clear()
    this.#onOver()
    return { value: undefined, done: true }
  }
}
