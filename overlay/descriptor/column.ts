import type { Descriptor } from './descriptor.ts'

/** An array of descriptors, each with an integer note. Rows can be empty, and rows past `length` read as empty. */
export interface Column {
  readonly length: number
  at(row: number): Descriptor | undefined
  /** Sets or clears a row, which must be below `length`. */
  set(row: number, descriptor: Descriptor | undefined): void
  /** Returns the note of a row below `length`. A note starts at 0 and is not affected by `set`. */
  noteAt(row: number): number
  /** Sets a note, which must be unsigned and fit the column's note size. */
  setNote(row: number, note: number): void
  /** Resizes the column without spare capacity. New rows are empty. */
  resize(length: number): void
}

/** The size of a column's notes, or 0 if it has none. */
export type NoteBytes = 0 | 2 | 4

/** Creates an empty column. The simulator injects an implementation that uses about half the memory. */
export type Columns = (noteBytes: NoteBytes) => Column

export const plainColumns: Columns = () => new PlainColumn()

/** Returns the descriptors in rows [start, end), skipping empty rows. */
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
