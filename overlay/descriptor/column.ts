import type { Descriptor } from './descriptor.ts'

/** The descriptors of a table, by row. A row may be empty; so is all that lies beyond `length`. */
export interface Column {
  readonly length: number
  at(row: number): Descriptor | undefined
  /** `row` is below `length`. */
  set(row: number, descriptor: Descriptor | undefined): void
  /** Has so many rows from now on, and takes no room for more. Those that come are empty. */
  resize(length: number): void
}

/** Where a node's tables get their columns, without rows at first. A simulation has its own, which take half the room. */
export type Columns = () => Column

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

  get length(): number {
    return this.#rows.length
  }

  at(row: number): Descriptor | undefined {
    return this.#rows[row]
  }

  set(row: number, descriptor: Descriptor | undefined): void {
    this.#rows[row] = descriptor
  }

  resize(length: number): void {
    this.#rows = Array.from({ length }, (_, row) => this.#rows[row])
  }
}
