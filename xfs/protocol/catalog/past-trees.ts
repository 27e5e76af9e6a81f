import { shape, type DefinedValue, type SortedTable } from '../../../overlay/index.ts'
import type { Inode } from './rows.ts'

/** What a tree is made of. */
export interface TreeTables {
  readonly inodes: SortedTable<Inode>
  /** `directory/name` to the inode. */
  readonly entries: SortedTable<number>
}

/**
 * The tree of a volume as it was when snapshots were made: clones of its tables, which share all that has not changed since with it and with each other. In a snapshot of the
 * catalog each stands as what makes it of the next newer one, so that they share it again in the replica that takes that.
 */
export class PastTrees {
  readonly #trees = new Map<string, TreeTables>()

  get(key: string): TreeTables | undefined {
    return this.#trees.get(key)
  }

  keep(key: string, tree: TreeTables): TreeTables {
    const kept = { inodes: tree.inodes.clone(), entries: tree.entries.clone() }
    this.#trees.set(key, kept)
    return kept
  }

  drop(key: string): void {
    this.#trees.delete(key)
  }

  clear(): void {
    this.#trees.clear()
  }

  /** These of them, the newest first, as they follow from the present tree. */
  snapshot(keys: readonly string[], present: TreeTables): Generator<DefinedValue, void, void> {
    const trees = keys.map((past) => ({ past, tree: this.#trees.get(past)! }))
    const first = { inodes: present.inodes.clone(), entries: present.entries.clone() }
    return (function* () {
      let newer: TreeTables = first
      for (const { past, tree } of trees) {
        yield { past }
        for (const rows of tree.inodes.changesFrom(newer.inodes)) yield { past, inodes: rows }
        for (const rows of tree.entries.changesFrom(newer.entries)) yield { past, entries: rows }
        newer = tree
      }
    })()
  }

  /** Takes that, once the present tree is whole. */
  restore(present: TreeTables): (chunk: DefinedValue) => void {
    this.clear()
    let newest = present
    return (chunk) => {
      const { past } = readPast(chunk, 'chunk')
      const tree = this.#trees.get(past) ?? this.keep(past, newest)
      newest = tree
      const { inodes, entries } = chunk as { readonly inodes?: DefinedValue; readonly entries?: DefinedValue }
      if (inodes !== undefined) tree.inodes.change()(inodes)
      if (entries !== undefined) tree.entries.change()(entries)
    }
  }
}

const readPast = shape.record({ past: shape.text(16) })
