import type { Descriptor } from './descriptor.ts'

/** The descriptors of a table, by row, each with a whole number that the table notes of it. A row may be empty; so is all that lies beyond `length`. */
export interface Column {
  readonly length: number
  at(row: number): Descriptor | undefined
  /** `row` is below `length`. */
  set(row: number, descriptor: Descriptor | undefined): void
  /** `row` is below `length`. A note is 0 until it is set, and stays whoever comes to stand in its row. */
  noteAt(row: number): number
  /** `note` has no sign, and fits the bytes that the column was made with. */
  setNote(row: number, note: number): void
  /** Has so many rows from now on, and takes no room for more. Those that come are empty. */
  resize(length: number): void
}

/** How long a column's notes are; 0 where it has none. */
export type NoteBytes = 0 | 2 | 4

/** Where a node's tables get their columns, without rows at first. A simulation has its own, which take about half the room. */
export type Columns = (noteBytes: NoteBytes) => Column

export const plainColumns: Columns = () => new PlainColumn()

/** Those that stand from `start` to before `end`, in their order. */
export function descriptorsIn(column: Column, start = 0, end = column.length): Descriptor[] {
  const descriptors: Descriptor[] = []
  for (let row = start; row < end; row++) {
    const descriptor = column.at(row)
    if (descriptor !== undefined) descriptors.push(descriptor)
  }
  return descriptors
}

class PlainColumn implements Column {
  #rows: (Descriptor | undefined)[] = []
  #notes = new Uint32Array(0)

  get length(): number {
    return this.#rows.length
  }

  at(row: number): Descriptor | undefined {
    return this.#rows[row]
  }

  set(row: number, descriptor: Descriptor | undefined): void {
    this.#rows[row] = descriptor
  }

  noteAt(row: number): number {
    return this.#notes[row]!
  }

  setNote(row: number, note: number): void {
    this.#notes[row] = note
  }

  resize(length: number): void {
    this.#rows = Array.from({ length }, (_, row) => this.#rows[row])
    this.#notes = Uint32Array.from({ length }, (_, row) => this.#notes[row] ?? 0)
  }
}
