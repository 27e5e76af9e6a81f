/** What never changes, and is told from others by what it holds. */
export interface Interned {
  /** 32 bits with sign that follow from what it holds. */
  readonly digest: number
  equals(other: this): boolean
}

/** Who keeps values of an `Interning`, and makes new ones of them. */
export interface Holder {
  /** Replaces what it has made since the last time by what `Interning.one` gives for it. */
  share(): void
}

/**
 * Gives those who hold equal values the same one. The nodes of a simulation mostly know what their neighbours know: so what a hundred thousand of
 * them keep takes little more memory than one of each kind, and is near at hand.
 */
export class Interning<Value extends Interned> {
  /** By digest: those that were asked for lately, and those of before. */
  #young = new Map<number, Value>()
  #old: ReadonlyMap<number, Value> = new Map()
  #changing: Holder | undefined

  /**
   * Somebody has made a value, and is asked to share it when another one does. What comes of all but the last of a run of changes is soon gone, and
   * would take the places of those that stay.
   */
  noteChange(holder: Holder): void {
    if (holder === this.#changing) return
    this.#changing?.share()
    this.#changing = holder
  }

  /**
   * This value, or one that equals it. Among many nodes it is forgotten within a second, and who comes to the same later keeps a copy: so holders ask again
   * now and then for all that they hold.
   */
  one(value: Value): Value {
    const { digest } = value
    const young = this.#young.get(digest)
    if (young === value || young?.equals(value)) return young
    const old = this.#old.get(digest)
    const one = old?.equals(value) ? old : value
    if (this.#young.size >= GENERATION_COUNT) {
      this.#old = this.#young
      this.#young = new Map()
    }
    this.#young.set(digest, one)
    return one
  }
}

/** About what 100,000 nodes hold of one kind. Those who have what is forgotten here go on to share it. */
const GENERATION_COUNT = 1 << 16
