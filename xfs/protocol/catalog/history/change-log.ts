import { BoundedMap, RoostError } from '../../../../overlay/index.ts'
import { volumeNameOf } from '../../objects.ts'
import type { EntryName } from '../entry-names.ts'
import { idKey, type Change } from '../history-rows.ts'
import type { Rows } from '../rows.ts'
import { ROOT, type Tree } from '../tree.ts'
import { locate } from './locations.ts'

/** How far a watcher may fall behind. Every replica holds this many changes in memory. */
export const CHANGES_COUNT_MAX = 20_000

/**
 * The latest changes to a volume's tree. They are replicated state, so a cursor is valid on any leader. Their ids follow
 * the volume's serial number, which jumps after a recovery, so the id of a lost change is never used again.
 */
export class ChangeLog {
  readonly #rows: Rows
  readonly #tree: Tree
  /** When a directory was last renamed to each path, oldest first. Only queries use it, so replicas may differ. */
  readonly #arrivalsMs = new BoundedMap<string, number>(CHANGES_COUNT_MAX)
  #indexedId = 0

  constructor(rows: Rows, tree: Tree) {
    this.#rows = rows
    this.#tree = tree
  }

  get lastId(): number {
    return this.#rows.history.marks.get('last-change') ?? 0
  }

  /** Records a change to an inode under each of its names. */
  recordInode(kind: 'write' | 'metadata', inode: number, atMs: number): void {
    for (const entry of inode === ROOT ? [undefined] : this.#tree.namesOf(inode)) this.record(kind, entry, inode, atMs)
  }

  /** Records a change to one name, or to the root. The inode must still exist. */
  record(kind: Change['kind'], entry: EntryName | undefined, inode: number, atMs: number): void {
    const { location, isCut } = locate(this.#tree, entry)
    if (isCut) this.#append({ kind: 'rescan', type: 'directory', atMs, ...location })
    else this.#append({ kind, type: this.#tree.inode(inode).type, atMs, ...location })
  }

  recordRename(source: EntryName, target: EntryName, inode: number, atMs: number): void {
    const [from, to] = [locate(this.#tree, source), locate(this.#tree, target)]
    if (from.isCut || to.isCut) {
      this.record('remove', source, inode, atMs)
      this.record('create', target, inode, atMs)
    } else
      this.#append({ kind: 'rename', type: this.#tree.inode(inode).type, atMs, from: from.location, ...to.location })
  }

  /**
   * Returns the Unix time at which a directory was last renamed to this path or to one above it. Returns 0 if none was,
   * or if the rename left the log before this replica was first asked.
   */
  arrivalMsOf(path: string): number {
    this.#indexArrivals()
    let [above, latestMs] = ['', 0]
    for (const name of path.split('/').filter(Boolean)) {
      above += `/${name}`
      latestMs = Math.max(latestMs, this.#arrivalsMs.get(above) ?? 0)
    }
    return latestMs
  }

  #indexArrivals(): void {
    if (this.#indexedId === this.lastId) return
    const firstId = this.#indexedId < this.lastId ? this.#indexedId + 1 : 0
    for (const [, { kind, type, path, atMs }] of this.#rows.history.changes.entriesFrom(idKey(firstId))) {
      if (kind !== 'rename' || type !== 'directory') continue
      this.#arrivalsMs.renew(path, atMs)
    }
    this.#indexedId = this.lastId
  }

  /** Returns the cursor after a change. It names the volume's id, because a later volume can have the same name. */
  cursorOf(id: number): string {
    return `${this.#volumeId.slice(-12)}-${id}`
  }

  /** Yields the changes after a cursor with their ids. Throws `CURSOR_EXPIRED` unless all of them are known. */
  *after(cursor: string): Generator<[number, Change], void> {
    if (!/^[0-9a-f]{12}-\d{1,16}$/.test(cursor))
      throw new RoostError('USAGE', `invalid cursor ${JSON.stringify(cursor)}`, {
        hint: 'use a cursor from an earlier watch of this volume',
      })
    const { changes, marks } = this.#rows.history
    const id = Number(cursor.split('-')[1])
    const isKnown = changes.get(idKey(id)) !== undefined || id === (marks.get('dropped-change') ?? 0)
    if (!isKnown || cursor !== this.cursorOf(id))
      throw new RoostError(
        'CURSOR_EXPIRED',
        `volume ${volumeNameOf(this.#volumeId)} does not have all changes since ${cursor}`,
      )
    for (const [key, change] of changes.entriesFrom(idKey(id + 1))) yield [Number(key), change]
  }

  #append(change: Change): void {
    const { changes, marks } = this.#rows.history
    const id = Math.max(this.lastId + 1, this.#rows.volume.get('')?.serial ?? 0)
    changes.set(idKey(id), change)
    marks.set('last-change', id)
    if (changes.size <= CHANGES_COUNT_MAX) return
    const [oldest = ''] = changes.entriesFrom('').next().value ?? []
    changes.delete(oldest)
    marks.set('dropped-change', Number(oldest))
  }

  get #volumeId(): string {
    return this.#rows.volume.get('')?.id ?? ''
  }
}
