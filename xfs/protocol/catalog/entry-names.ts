import type { SortedTable } from '../../../overlay/index.ts'

export interface EntryName {
  readonly directory: number
  readonly name: string
}

/** Finds the names of an inode. The index is derived from the directory entries, and is not stored. */
export class EntryNames {
  /** A set is used only for hard links, because it takes several times the memory. */
  readonly #keys = new Map<number, string | Set<string>>()

  constructor(entries: SortedTable<number>) {
    for (const [key, inode] of entries.entriesFrom('')) this.add(inode, key)
  }

  /** Returns the names in an order that is the same on all replicas. */
  of(inode: number): EntryName[] {
    const keys = this.#keys.get(inode) ?? []
    return (typeof keys === 'string' ? [keys] : [...keys].sort()).map((key) => ({
      directory: Number.parseInt(key, 10),
      name: key.slice(key.indexOf('/') + 1),
    }))
  }

  add(inode: number, key: string): void {
    const keys = this.#keys.get(inode)
    if (typeof keys === 'object') keys.add(key)
    else this.#keys.set(inode, keys === undefined ? key : new Set([keys, key]))
  }

  delete(inode: number, key: string): void {
    const keys = this.#keys.get(inode)
    if (typeof keys === 'object' && keys.size > 1) keys.delete(key)
    else this.#keys.delete(inode)
  }
}
