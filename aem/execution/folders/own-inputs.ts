import { posix } from 'node:path'
import { parentOf, type Entry, type Manifest } from '../../data/folders/index.ts'
import { cellsOf } from '../../protocol/index.ts'

/** Divides a folder into the entries that items name, with everything below them, and those that all elements share. */
export class OwnInputs {
  readonly shared: Entry[] = []
  readonly #whole: Manifest
  readonly #items: readonly string[]
  readonly #columns: readonly string[] | undefined
  /** The paths that are not shared, each with those directly below it. */
  readonly #children = new Map<string, string[]>()

  constructor(whole: Manifest, items: readonly string[], columns: readonly string[] | undefined) {
    this.#whole = whole
    this.#items = items
    this.#columns = columns
    const named = new Set(items.flatMap((item) => this.#pathsOf(item)))
    for (const entry of whole.entries) {
      const siblings = this.#children.get(parentOf(entry.path))
      siblings?.push(entry.path)
      if (siblings || named.has(entry.path)) this.#children.set(entry.path, [])
      else this.shared.push(entry)
    }
  }

  /** Returns the entries that an element gets besides the shared ones, parents first. */
  entriesOf(index: number): Entry[] {
    const { entries, positions } = this.#whole
    const paths = new Set(this.#pathsOf(this.#items[index - 1] ?? ''))
    for (const path of paths) for (const child of this.#children.get(path) ?? []) paths.add(child)
    for (const path of paths) if (this.#children.has(parentOf(path))) paths.add(parentOf(path))
    const sorted = [...paths].flatMap((path) => positions.get(path) ?? []).sort((one, other) => one - other)
    return sorted.flatMap((at) => entries[at] ?? [])
  }

  /** Returns the folder as an element sees it. */
  manifestOf(index: number): Manifest {
    const entries = [...this.shared, ...this.entriesOf(index)]
    return {
      version: this.#whole.version,
      entries,
      positions: new Map(entries.map(({ path }, at) => [path, at])),
      bytes: entries.reduce((sum, entry) => sum + (entry.type === 'file' ? entry.size : 0), 0),
    }
  }

  #pathsOf(item: string): string[] {
    return cellsOf(item, this.#columns).map((cell) => posix.join(cell, '.'))
  }
}
