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
  /** By the last bits of its digest, the one that was asked for last. */
  readonly #slots = new Array<Value | undefined>(SLOT_COUNT).fill(undefined)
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
    const slot = value.digest & (SLOT_COUNT - 1)
    const known = this.#slots[slot]
    if (known === value || known?.equals(value)) return known
    this.#slots[slot] = value
    return value
  }
}

/** About twice what 100,000 nodes hold of one kind. Those who have what is forgotten here go on to share it. */
const SLOT_COUNT = 1 << 17
