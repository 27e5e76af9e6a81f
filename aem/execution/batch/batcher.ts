import { pause } from './pause.ts'

/** How long it is waited for one more. */
const NEXT_MS = 200
/** How long the first one waits at most. */
const FIRST_MS_MAX = 3_000

/** Brings together what comes within moments of each other under one key, and does with all of it at once what would be dear to do with each. */
export class Gathering<Item> {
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

  /** Settles as what is done with all of them does. */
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
