import type { Figure } from '../scenario.ts'

/** Per-cycle series of equal length, with null for a cycle without a value. */
export class Series {
  readonly #lists = new Map<string, (number | null)[]>()
  #length = 0

  /** Appends one cycle's values. */
  add(cycle: number, metrics: Readonly<Record<string, number | null>>): void {
    for (const [name, value] of Object.entries({ cycle, ...metrics })) {
      let list = this.#lists.get(name)
      if (list === undefined) this.#lists.set(name, (list = Array.from({ length: this.#length }, () => null)))
      list.push(value)
    }
    this.#length++
    for (const list of this.#lists.values()) if (list.length < this.#length) list.push(null)
  }

  /** Returns a metric's latest value, if it has any. */
  last(name: string): number | undefined {
    return this.#lists.get(name)?.findLast((value) => value !== null) ?? undefined
  }

  /** Returns a metric's maximum, if it has any value. */
  max(name: string): number | undefined {
    const values = (this.#lists.get(name) ?? []).filter((value) => value !== null)
    return values.length === 0 ? undefined : values.reduce((most, value) => Math.max(most, value))
  }

  /** Returns the first cycle, from `first` on, in which a metric satisfies `is`. */
  firstCycle(name: string, is: (value: number) => boolean, first = 0): number | undefined {
    const cycles = this.#lists.get('cycle') ?? []
    const values = this.#lists.get(name) ?? []
    const place = values.findIndex((value, at) => value !== null && cycles[at]! >= first && is(value))
    return place < 0 ? undefined : cycles[place]!
  }

  get document(): Readonly<Record<string, Figure>> {
    return Object.fromEntries(this.#lists)
  }
}
