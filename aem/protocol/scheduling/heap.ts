/** A binary min-heap (Williams, CACM 7(6), 1964), built bottom-up (Floyd, CACM 7(12), 1964). */
export class Heap<Item> {
  #items: Item[]
  readonly #compare: (one: Item, other: Item) => number

  /** Takes ownership of `items`. */
  constructor(compare: (one: Item, other: Item) => number, items: Item[] = []) {
    this.#compare = compare
    this.#items = items
    this.#build()
  }

  get first(): Item | undefined {
    return this.#items[0]
  }

  some(matches: (item: Item) => boolean): boolean {
    return this.#items.some(matches)
  }

  push(item: Item): void {
    const items = this.#items
    let place = items.push(item) - 1
    while (place > 0) {
      const parent = (place - 1) >> 1
      if (this.#compare(items[parent]!, item) <= 0) break
      items[place] = items[parent]!
      place = parent
    }
    items[place] = item
  }

  pop(): Item | undefined {
    const first = this.#items[0]
    const last = this.#items.pop()
    if (last !== undefined && this.#items.length > 0) this.#sink(last, 0)
    return first
  }

  /** Removes the unwanted items in linear time. */
  keep(isWanted: (item: Item) => boolean): void {
    this.#items = this.#items.filter(isWanted)
    this.#build()
  }

  #build(): void {
    for (let place = (this.#items.length >> 1) - 1; place >= 0; place--) this.#sink(this.#items[place]!, place)
  }

  /** Sifts an item down from position `from`. */
  #sink(item: Item, from: number): void {
    const items = this.#items
    let place = from
    for (;;) {
      let child = 2 * place + 1
      if (child >= items.length) break
      if (child + 1 < items.length && this.#compare(items[child + 1]!, items[child]!) < 0) child++
      if (this.#compare(item, items[child]!) <= 0) break
      items[place] = items[child]!
      place = child
    }
    items[place] = item
  }
}
