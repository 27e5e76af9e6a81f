import { shape, type DefinedValue, type SortedTable } from '../../../overlay/index.ts'
import type { Inode } from './rows.ts'

/** The tables that make up a directory tree. */
export interface TreeTables {
  readonly inodes: SortedTable<Inode>
  /** Maps `directory/name` to an inode number. */
  readonly entries: SortedTable<number>
}

/**
 * The directory trees of a volume's snapshots. Each is a copy-on-write clone that shares unchanged rows with the live
 * tree and with other snapshots. A Raft snapshot encodes each tree as a delta from the next newer one, so that the
 * replica that restores it shares those rows too.
 */
export class SnapshotTrees {
  #trees = new Map<string, TreeTables>()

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

  swap(other: SnapshotTrees): void {
    ;[this.#trees, other.#trees] = [other.#trees, this.#trees]
  }

  /** Serialises the given trees, newest first, as deltas that start from the live tree. */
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

  /** Returns a function that restores serialised trees. The live tree must be restored first. */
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
