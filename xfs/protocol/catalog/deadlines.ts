import { shape, SortedTable } from '../../../overlay/index.ts'

/** When things end, in whole milliseconds of the group's time: found by their keys, and in the order in which they do. */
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

  /** Without a time it has none any more. */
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

  /** Those whose keys begin so, by the rest of their keys. */
  below(prefix: string): [rest: string, untilMs: number][] {
    const found: [string, number][] = []
    for (const [key, untilMs] of this.#byKey.entriesFrom(prefix)) {
      if (!key.startsWith(prefix)) break
      found.push([key.slice(prefix.length), untilMs])
    }
    return found
  }

  /** Takes away up to so many that are over, and gives their keys. */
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
