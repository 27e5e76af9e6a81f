import { shape, SortedTable } from '../../../overlay/index.ts'

/** Deadlines in whole milliseconds of group time, indexed both by key and by time. */
export class Deadlines {
  readonly #byKey = new SortedTable<number>(shape.integer())
  readonly #byTime = new SortedTable<number>(shape.integer())

  get tables(): readonly SortedTable<number>[] {
    return [this.#byKey, this.#byTime]
  }

  get size(): number {
    return this.#byKey.size
  }

  get(key: string): number | undefined {
    return this.#byKey.get(key)
  }

  /** Sets a key's deadline, or removes it if `untilMs` is undefined. */
  set(key: string, untilMs: number | undefined): void {
    const before = this.get(key)
    if (before !== undefined) {
      this.#byKey.delete(key)
      this.#byTime.delete(timeKey(before, key))
    }
    if (untilMs === undefined) return
    const wholeMs = Math.ceil(untilMs)
    this.#byKey.set(key, wholeMs)
    this.#byTime.set(timeKey(wholeMs, key), wholeMs)
  }

  /** Returns the deadlines whose keys start with a prefix, with the prefix removed. */
  below(prefix: string): [rest: string, untilMs: number][] {
    const found: [string, number][] = []
    for (const [key, untilMs] of this.#byKey.entriesFrom(prefix)) {
      if (!key.startsWith(prefix)) break
      found.push([key.slice(prefix.length), untilMs])
    }
    return found
  }

  /** Removes up to `countMax` expired deadlines and returns their keys. */
  takeEnded(atMs: number, countMax: number): string[] {
    const keys: string[] = []
    for (const [key, untilMs] of this.#byTime.entriesFrom('')) {
      if (untilMs > atMs || keys.length === countMax) break
      keys.push(key.slice(TIME_DIGITS))
    }
    for (const key of keys) this.set(key, undefined)
    return keys
  }
}

function timeKey(untilMs: number, key: string): string {
  return String(untilMs).padStart(TIME_DIGITS, '0') + key
}

const TIME_DIGITS = 16
