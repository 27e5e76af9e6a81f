import { shape, SortedTable } from '../../../overlay/index.ts'
import { namesOf, SNAPSHOTS_NAME, wantsDirectory } from './path.ts'
import { posixError } from './posix.ts'
import type { CatalogReply, Place } from './messages.ts'
import { inodeShape, type Inode, type Rows, type Snapshot } from './rows.ts'
import { ROOT, Tree } from './tree.ts'

/** So many that there can be one for each hour of a month, and for each week of some years. */
export const SNAPSHOTS_COUNT_MAX = 1_000
/** Of one answer: with the longest names it still weighs less than a reply may. */
const LISTED_COUNT_MAX = 100

type Listed = Omit<Extract<CatalogReply, { readonly type: 'snapshots' }>, 'type'>

/**
 * Snapshots of a volume: its tree as it was. One is made at once however much is in the volume, since its tables are clones (`past-trees.ts`), and shares
 * the maps of files, which are never changed. What is needed for that is that no map goes which a snapshot has: one that a file has no longer is then kept for
 * the newest snapshot made since it was begun, and when that goes for the one before (Bonwick and others, "The Zettabyte File System", 2003, has the same lists of the dead).
 */
export class Snapshots {
  readonly #rows: Rows

  constructor(rows: Rows) {
    this.#rows = rows
  }

  make(name: string, { index, atMs, usedBytes }: Omit<Snapshot, 'name'> & { readonly index: number }): void {
    const [only, ...others] = namesOf(name)
    if (only !== name || others.length > 0 || name === '.' || name === '..')
      throw posixError('EINVAL', name, 'a snapshot has a name like a file')
    if (this.#find(name) !== undefined) throw posixError('EEXIST', name)
    if (this.#rows.snapshots.size >= SNAPSHOTS_COUNT_MAX)
      throw posixError('EDQUOT', name, `a volume can have ${SNAPSHOTS_COUNT_MAX} snapshots`)
    const key = snapshotKey(index)
    this.#rows.snapshots.set(key, { name, atMs, usedBytes })
    this.#rows.past.keep(key, this.#rows)
  }

  remove(name: string): void {
    const key = this.#require(name)
    this.#rows.snapshots.delete(key)
    this.#rows.past.drop(key)
    this.#rows.released.set(key, 0)
  }

  /** What there is, the newest first, as from a key on it fits into one answer. */
  list(from: string): Listed {
    const snapshots: Listed['snapshots'][number][] = []
    for (const [key, snapshot] of this.#rows.snapshots.entriesFrom(from)) {
      if (snapshots.length === LISTED_COUNT_MAX) return { snapshots, next: key }
      snapshots.push({ ...snapshot, inodesCount: this.#rows.past.get(key)!.inodes.size })
    }
    return { snapshots }
  }

  /** The tree that a path leads into which begins with `/.snap`, and the rest of it; undefined for any other. */
  lead({ at = ROOT, path }: Place): { readonly tree: Tree; readonly place: Place } | undefined {
    const [first, name, ...rest] = at === ROOT || path.startsWith('/') ? namesOf(path) : []
    if (first !== SNAPSHOTS_NAME) return undefined
    if (name === undefined) return { tree: this.#listed(), place: { path: '/' } }
    const tables = { ...this.#rows.past.get(this.#require(name))!, volume: this.#rows.volume }
    const below = `/${rest.join('/')}${wantsDirectory(path) ? '/' : ''}`
    return {
      tree: new Tree({ ...tables, groups: this.#rows.groups }, `/${SNAPSHOTS_NAME}/${name}`),
      place: { path: below },
    }
  }

  /** A directory of their names, each with what the root was then. */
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
    if (key === undefined) throw posixError('ENOENT', `/${SNAPSHOTS_NAME}/${name}`, 'there is no such snapshot')
    return key
  }

  #find(name: string): string | undefined {
    for (const [key, snapshot] of this.#rows.snapshots.entriesFrom('')) if (snapshot.name === name) return key
    return undefined
  }
}

/** So that the newest comes first. A snapshot is known by where it stands in the group's log. */
function snapshotKey(index: number): string {
  return String(Number.MAX_SAFE_INTEGER - index).padStart(16, '0')
}

/**
 * The newest snapshot that may have a map, of those from a key back: one that was made since the map was begun, whose number says when. (It may have become a file's only after
 * that; then it is kept for longer than it need be.)
 */
export function holderOf(snapshots: SortedTable<Snapshot>, map: number, from: string): string | undefined {
  const [newest] = snapshots.entriesFrom(from).next().value ?? []
  return newest !== undefined && newest < snapshotKey(map) ? newest : undefined
}
