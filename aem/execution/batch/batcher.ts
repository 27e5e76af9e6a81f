import { pause } from './pause.ts'

/** How long to wait for another item. */
const NEXT_MS = 200
/** The longest delay for the first item of a batch. */
const FIRST_MS_MAX = 3_000

/** Collects items that arrive close together under one key, and runs an expensive action once for all of them. */
export class Batcher<Item> {
  readonly #act: (items: readonly Item[]) => Promise<void>
  readonly #countMax: number
  readonly #closing: AbortSignal
  readonly #groups = new Map<string, Group<Item>>()

  constructor(
    act: (items: readonly Item[]) => Promise<void>,
    { countMax, closing }: { readonly countMax: number; readonly closing: AbortSignal },
  ) {
    this.#act = act
    this.#countMax = countMax
    this.#closing = closing
  }

  /** Adds an item. Settles with the action for its batch. */
  add(key: string, item: Item): Promise<void> {
    const group = this.#groups.get(key) ?? this.#begin(key)
    group.items.push(item)
    if (group.items.length === this.#countMax) this.#groups.delete(key)
    return group.done
  }

  #begin(key: string): Group<Item> {
    const items: Item[] = []
    const group = { items, done: this.#gather(key, items) }
    this.#groups.set(key, group)
    return group
  }

  async #gather(key: string, items: readonly Item[]): Promise<void> {
    let seenCount = -1
    for (let waitedMs = 0; seenCount < items.length && waitedMs < FIRST_MS_MAX; waitedMs += NEXT_MS) {
      seenCount = items.length
      await pause(NEXT_MS, this.#closing)
    }
    if (this.#groups.get(key)?.items === items) this.#groups.delete(key)
    await this.#act(items)
  }
}

interface Group<Item> {
  readonly items: Item[]
  readonly done: Promise<void>
}
