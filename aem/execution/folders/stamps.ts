import type { Stats } from 'node:fs'
import { contentIdOf, type Entry } from '../../data/folders/index.ts'
import type { Stamp } from '../results/index.ts'

/** The last three reveal a change within the same clock tick as the checkout. */
const [INODE, CHANGE_TIME, TIME, SIZE, MODE, FIELDS_COUNT] = [0, 1, 2, 3, 4, 5]

/** The attributes that each entry of a manifest had on disk when it was written, by its position. */
export class Stamps {
  readonly #fields: Float64Array

  constructor(count: number) {
    this.#fields = new Float64Array(FIELDS_COUNT * count)
  }

  set(at: number, { ino, ctimeMs, mtimeMs, size, mode }: Stats): void {
    this.#fields.set([ino, ctimeMs, mtimeMs, size, mode], at * FIELDS_COUNT)
  }

  matches(at: number, stats: Stats): boolean {
    return this.#field(at, CHANGE_TIME) === stats.ctimeMs && this.#looksSame(at, stats)
  }

  differsOnlyInChangeTime(at: number, stats: Stats): boolean {
    return this.#field(at, CHANGE_TIME) !== stats.ctimeMs && this.#looksSame(at, stats)
  }

  #looksSame(at: number, stats: Stats): boolean {
    return (
      this.#field(at, INODE) === stats.ino &&
      this.#field(at, TIME) === stats.mtimeMs &&
      this.#field(at, SIZE) === stats.size &&
      this.#field(at, MODE) === stats.mode
    )
  }

  copy(at: number, other: Stamps, from: number): void {
    for (let field = 0; field < FIELDS_COUNT; field++)
      this.#fields[at * FIELDS_COUNT + field] = other.#field(from, field)
  }

  equals(at: number, other: Stamps, from: number): boolean {
    for (let field = 0; field < FIELDS_COUNT; field++)
      if (this.#field(at, field) !== other.#field(from, field)) return false
    return true
  }

  /** Notes that an entry is no longer on disk. */
  clear(at: number): void {
    this.#fields.fill(0, at * FIELDS_COUNT, (at + 1) * FIELDS_COUNT)
  }

  /** Returns an entry's stamp in the form that a baseline has, unless it is cleared. */
  forBaseline(at: number, entry: Entry): Stamp | undefined {
    if (this.#field(at, MODE) === 0) return undefined
    const stamp = [this.#field(at, SIZE), this.#field(at, TIME), this.#field(at, MODE), this.#field(at, INODE)] as const
    if (entry.type === 'directory') return stamp
    return [...stamp, entry.type === 'link' ? entry.target : contentIdOf(entry)]
  }

  #field(at: number, field: number): number {
    return this.#fields[at * FIELDS_COUNT + field]!
  }
}
