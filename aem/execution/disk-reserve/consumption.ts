/** The last stretch before the reserve, as a share of it, in which nothing is measured. It keeps noise from being blamed. */
const LAST_STRETCH_SHARE = 0.25
/** The share of the consumption that the suspects must have together. Otherwise the machine's owner has caused it. */
const BLAMED_SHARE = 0.5
/** A measurement during which more of the room was used up is repeated, because it does not show who used it. */
const DRIFT_SHARE_MAX = 0.25

interface Reading {
  readonly free: number
  readonly reserve: number
}

/**
 * Tells whose growth has used up a resource. A large unit that merely sits there must not be blamed for the owner's
 * download, so growth counts from the last measurement. That is repeated whenever the room above the reserve has halved or
 * doubled, which keeps it both recent and rare.
 */
export class Consumption<Item> {
  /** What was free at the last measurement. */
  #free = 0
  readonly #sizes = new Map<Item, number>()

  /** Starts from a reading, without a measurement. */
  restart(free: number): void {
    this.#free = free
  }

  /** Counts an item from a size of 0. Other items count only once they have been measured. */
  add(item: Item): void {
    this.#sizes.set(item, 0)
  }

  /** Forgets all other items. */
  retain(items: ReadonlySet<Item>): void {
    for (const item of this.#sizes.keys()) if (!items.has(item)) this.#sizes.delete(item)
  }

  isStale(reading: Reading): boolean {
    const room = reading.free - reading.reserve
    const roomBefore = this.#free - reading.reserve
    return !isInLastStretch(reading) && (room < roomBefore / 2 || room > roomBefore * 2)
  }

  /**
   * Takes a measurement, with readings from before and after it. One that ends near the reserve would hide the growth that led
   * there. What is written during a measurement counts as consumed since, so that it never counts as growth alone.
   */
  note(before: Reading, sizes: ReadonlyMap<Item, number>, after: Reading): void {
    if (isInLastStretch(after) || before.free - after.free > DRIFT_SHARE_MAX * (before.free - before.reserve)) return
    this.#free = Math.max(before.free, after.free)
    for (const [item, size] of sizes) this.#sizes.set(item, size)
  }

  /** Returns the suspect whose items have grown the most, unless others have caused the shortage. */
  blame<Suspect>(
    { free, reserve }: Reading,
    sizes: ReadonlyMap<Item, number>,
    suspects: ReadonlyMap<Suspect, readonly Item[]>,
  ): Suspect | undefined {
    const growthOf = (items: Iterable<Item>): number =>
      [...items].reduce(
        (sum, item) => sum + Math.max(0, (sizes.get(item) ?? 0) - (this.#sizes.get(item) ?? Infinity)),
        0,
      )
    const consumed = Math.max(this.#free - free, LAST_STRETCH_SHARE * reserve)
    if (growthOf(new Set([...suspects.values()].flat())) < BLAMED_SHARE * consumed) return undefined
    return [...suspects].toSorted(([, one], [, other]) => growthOf(other) - growthOf(one))[0]?.[0]
  }
}

function isInLastStretch({ free, reserve }: Reading): boolean {
  return free - reserve <= LAST_STRETCH_SHARE * reserve
}
