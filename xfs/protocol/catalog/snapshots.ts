import { shape, SortedTable } from '../../../overlay/index.ts'
import { namesOf, SNAPSHOTS_NAME, wantsDirectory } from './path.ts'
import { posixError } from './posix.ts'
import type { CatalogReply, Place } from './messages.ts'
import { inodeShape, type Inode, type Rows, type Snapshot } from './rows.ts'
import { SnapshotView } from './snapshot-view.ts'
import { ROOT, Tree } from './tree.ts'

/**
 * The maximum number of snapshots per volume, besides automatic ones. It allows hourly snapshots for a month plus weekly
 * ones for several years.
 */
export const SNAPSHOTS_COUNT_MAX = 1_000
/** Snapshots per reply. A page stays within the reply size limit even with the longest names. */
const LISTED_COUNT_MAX = 100

type Listed = Omit<Extract<CatalogReply, { readonly type: 'snapshots' }>, 'type'>

/**
 * The snapshots of a volume. Creating one takes constant time, because it clones the tables (`snapshot-trees.ts`) and
 * shares the immutable file maps. A map must then outlive every snapshot that refers to it. When a file drops a map,
 * the map is assigned to the newest snapshot taken since the map was created, and passes to the previous snapshot when
 * that one is deleted. These are the dead lists of ZFS (Bonwick et al., "The Zettabyte File System", 2003).
 */
export class Snapshots {
  readonly #rows: Rows

  constructor(rows: Rows) {
    this.#rows = rows
  }

  make(name: string, { index, ...snapshot }: Omit<Snapshot, 'name'> & { readonly index: number }): void {
    const [only, ...others] = namesOf(name)
    if (only !== name || others.length > 0 || name === '.' || name === '..')
      throw posixError('EINVAL', name, 'a snapshot name must be a valid file name')
    if (this.#find(name) !== undefined) throw posixError('EEXIST', name)
    if (snapshot.changeId === undefined && this.#rows.snapshots.size - this.automatic.length >= SNAPSHOTS_COUNT_MAX)
      throw posixError('EDQUOT', name, `a volume can have at most ${SNAPSHOTS_COUNT_MAX} snapshots`)
    const key = snapshotKey(index)
    this.#rows.snapshots.set(key, { name, ...snapshot })
    this.#rows.past.keep(key, this.#rows)
  }

  /** The snapshots that a schedule has made, newest first. */
  get automatic(): Snapshot[] {
    const all = Array.from(this.#rows.snapshots.entriesFrom(''), ([, snapshot]) => snapshot)
    return all.filter(({ changeId }) => changeId !== undefined)
  }

  /** Yields the snapshots that were made after a log index, newest first, with their trees. */
  *after(index: number): Generator<Snapshot & { readonly tree: Tree }> {
    for (const [key, snapshot] of this.#rows.snapshots.entriesFrom(''))
      if (key < snapshotKey(index)) yield { ...snapshot, tree: this.#treeOf(key, snapshot.name) }
  }

  /** Returns the trees of all snapshots, as members see them. */
  trees(live: Tree): Tree[] {
    return Array.from(this.#rows.snapshots.entriesFrom(''), ([key, { name }]) => this.#treeOf(key, name, live))
  }

  /** Reports whether the schedule's period at this Unix time lacks a snapshot, and the tree has changed since the last. */
  isDue(atMs: number, changeId: number): boolean {
    const everyMs = this.#rows.volume.get('')?.schedule?.everyMs
    if (!everyMs) return false
    const { automatic } = this
    const period = Math.floor(atMs / everyMs)
    return automatic[0]?.changeId !== changeId && automatic.every((one) => Math.floor(one.atMs / everyMs) !== period)
  }

  remove(name: string): void {
    const key = this.#require(name)
    this.#rows.snapshots.delete(key)
    this.#rows.past.drop(key)
    this.#rows.released.set(key, 0)
  }

  /** Returns one page of snapshots, newest first, starting at a key. */
  list(from: string): Listed {
    const snapshots: Listed['snapshots'][number][] = []
    for (const [key, { changeId, ...snapshot }] of this.#rows.snapshots.entriesFrom(from)) {
      if (snapshots.length === LISTED_COUNT_MAX) return { snapshots, next: key }
      snapshots.push({
        ...snapshot,
        inodesCount: this.#rows.past.get(key)!.inodes.size,
        ...(changeId !== undefined && { isAutomatic: true }),
      })
    }
    return { snapshots }
  }

  /**
   * Splits a path under `/.snap` into a snapshot's tree and the path within it. Returns undefined for any other path.
   * With `live`, the tree also obeys that one's permissions.
   */
  resolve(place: Place, live?: Tree): { readonly tree: Tree; readonly place: Place } | undefined {
    if (!leadsToSnapshots(place)) return undefined
    const { path } = place
    const [, name, ...rest] = namesOf(path)
    if (name === undefined) return { tree: this.#listed(), place: { path: '/' } }
    const below = `/${rest.join('/')}${wantsDirectory(path) ? '/' : ''}`
    return { tree: this.#treeOf(this.#require(name), name, live), place: { path: below } }
  }

  #treeOf(key: string, name: string, live?: Tree): Tree {
    const { past, volume, groups } = this.#rows
    const [rows, above] = [{ ...past.get(key)!, volume, groups }, `/${SNAPSHOTS_NAME}/${name}`]
    return live ? new SnapshotView(rows, above, live) : new Tree(rows, above)
  }

  /** Builds the virtual `/.snap` directory, which has the root of each snapshot as an entry. */
  #listed(): Tree {
    const { past, snapshots, volume } = this.#rows
    const tables = { inodes: new SortedTable<Inode>(inodeShape), entries: new SortedTable<number>(shape.integer()) }
    const tree = new Tree({ ...tables, volume, groups: this.#rows.groups }, `/${SNAPSHOTS_NAME}`)
    tree.setInode(ROOT, { ...this.#rows.inodes.get(String(ROOT))!, mode: 0o555, linksCount: 2 })
    let number = ROOT
    for (const [key, { name, atMs }] of snapshots.entriesFrom('')) {
      tree.setInode(++number, past.get(key)!.inodes.get(String(ROOT))!)
      tree.attach(ROOT, name, number, atMs)
    }
    return tree
  }

  #require(name: string): string {
    const key = this.#find(name)
    if (key === undefined) throw posixError('ENOENT', `/${SNAPSHOTS_NAME}/${name}`, 'no such snapshot')
    return key
  }

  #find(name: string): string | undefined {
    for (const [key, snapshot] of this.#rows.snapshots.entriesFrom('')) if (snapshot.name === name) return key
    return undefined
  }
}

/** Reports whether a place is `/.snap` or below it. */
export function leadsToSnapshots({ at = ROOT, path }: Place): boolean {
  return (at === ROOT || path.startsWith('/')) && namesOf(path)[0] === SNAPSHOTS_NAME
}

/** Returns the key of the snapshot created at a log index. Newer snapshots sort first. */
function snapshotKey(index: number): string {
  return String(Number.MAX_SAFE_INTEGER - index).padStart(16, '0')
}

/**
 * Returns the newest snapshot, `from` or older, that may refer to a map: one taken after the map was created. A map's
 * number is the log index of its creation. If the map only became part of a file after the snapshot, it is kept for
 * longer than necessary.
 */
export function findReferringSnapshot(snapshots: SortedTable<Snapshot>, map: number, from: string): string | undefined {
  const [newest] = snapshots.entriesFrom(from).next().value ?? []
  return newest !== undefined && newest < snapshotKey(map) ? newest : undefined
}
