/**
 * A map that keeps at most `countMax` entries, and among them the most recently used half. Use `BoundedMap` elsewhere.
 * It moves an entry on each use, which in a large map is 300 times slower for the few keys that a mount keeps looking up.
 */
export class RecentMap<Key, Value> {
  readonly #countMax: number
  #young = new Map<Key, Value>()
  #old = new Map<Key, Value>()

  constructor(countMax: number) {
    this.#countMax = countMax
  }

  get(key: Key): Value | undefined {
    const young = this.#young.get(key)
    if (young !== undefined) return young
    const old = this.#old.get(key)
    if (old !== undefined) this.set(key, old)
    return old
  }

  set(key: Key, value: Value): void {
    this.#young.set(key, value)
    if (2 * this.#young.size >= this.#countMax) [this.#old, this.#young] = [this.#young, new Map()]
  }

  delete(key: Key): void {
    this.#young.delete(key)
    this.#old.delete(key)
  }
}
