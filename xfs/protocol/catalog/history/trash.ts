import type { EntryName } from '../entry-names.ts'
import type { FileMaps } from '../file-maps.ts'
import { idKey, type TrashCause } from '../history-rows.ts'
import { below } from '../path.ts'
import type { Rows, Trashed, Volume } from '../rows.ts'
import { findReferringSnapshot } from '../snapshots.ts'
import type { Tree } from '../tree.ts'
import { locate } from './locations.ts'

/** Bounds the memory that the trash takes on each replica. Beyond it, the oldest entry is evicted. */
export const TRASH_COUNT_MAX = 100_000

/** The files in which SQLite keeps the pages of a transaction. The group is the path of the database. */
export const JOURNAL = /^(.*[^/])-(?:journal|wal|shm)$/s

interface TrashState {
  readonly rows: Rows
  readonly tree: Tree
  readonly maps: FileMaps
  readonly volume: Volume | undefined
  /** The group time. */
  readonly atMs: number
  readonly by: number | undefined
  nextSerial(index: number): number
}

interface EvictOptions {
  readonly keptMs: number
  readonly countMax: number
  /** Eviction stops once it has reached this size. */
  readonly wantedBytes?: number
  readonly store?: number
}

/**
 * Keeps removed and overwritten entries for the volume's `trashMs`. An entry delays the retirement of its map, so its
 * objects stay on the stores and are repaired like any others. It counts against no quota.
 */
export class Trash {
  readonly #state: TrashState
  /** The ids of each inode's entries, oldest first. Built on first use, and kept up to date from then on. */
  #idsByInode: Map<number, number[]> | undefined

  constructor(state: TrashState) {
    this.#state = state
  }

  /** The group time at which the newest entry that has since been evicted was deleted. */
  get evictedMs(): number | undefined {
    return this.#state.rows.history.marks.get('evicted-trash')
  }

  /** The size of all entries. Evicting them frees less if they are sparse or share chunks. */
  get sizeBytes(): number {
    return this.#state.rows.history.marks.get('trash-bytes') ?? 0
  }

  get(id: number): Trashed | undefined {
    return this.#state.rows.history.trash.get(idKey(id))
  }

  /** Returns the latest entry of an inode. */
  newestOf(number: number): Trashed | undefined {
    if (!this.#idsByInode) {
      this.#idsByInode = new Map()
      for (const [key, trashed] of this.#state.rows.history.trash.entriesFrom(''))
        this.#index(trashed.number, Number(key))
    }
    const id = this.#idsByInode.get(number)?.at(-1)
    return id === undefined ? undefined : this.get(id)
  }

  /** Discards what was derived from the rows, because they have been replaced. */
  forget(): void {
    this.#idsByInode = undefined
  }

  /**
   * Keeps an inode that is about to lose a name or its contents. Returns true if the trash has taken over its map, which
   * the caller must then not retire. The trash copies a map that a snapshot or another name may still use.
   */
  keep(number: number, reason: Trashed['reason'], atMs: number, name?: EntryName, cause?: TrashCause): boolean {
    const { rows, tree, maps, volume, by } = this.#state
    const entry = volume?.trashMs ? (name ?? tree.namesOf(number)[0]) : undefined
    if (!entry) return false
    const { location, isCut } = locate(tree, entry)
    if (isCut) return false
    const id = this.#state.nextSerial(0)
    const inode = tree.inode(number)
    const { map, linksCount } = inode
    const isShared =
      map !== undefined && (linksCount > 1 || findReferringSnapshot(rows.snapshots, map, '') !== undefined)
    if (isShared) maps.copyWithArchive(map, id)
    const groupMs = Math.floor(this.#state.atMs)
    const kept = isShared ? { ...inode, map: id } : inode
    const origin = { ...location, directory: entry.directory, ...(by !== undefined && { by }) }
    this.put(id, { number, inode: kept, reason, atMs, groupMs, ...origin, ...cause })
    this.#index(number, id)
    rows.history.trashByPath.set(pathKey(location.path, id), id)
    this.#addBytes(inode.sizeBytes)
    if (rows.history.trash.size > TRASH_COUNT_MAX) this.evict({ keptMs: 0, countMax: 1 })
    return !isShared
  }

  /** Yields the entries that had exactly this path, newest first. */
  at(path: string, from = ''): Generator<Listed, void> {
    return this.#withPrefix(`${path}\0`, from)
  }

  /** Yields the entries at and below a path, starting at a key. */
  *within(path: string, from: string): Generator<Listed, void> {
    yield* this.at(path, from)
    yield* this.#withPrefix(below(path, ''), from)
  }

  /** Returns the path of the SQLite database, live or deleted, after which an entry is named. */
  databaseOf({ path, inode }: Trashed): string | undefined {
    const database = inode.type === 'file' ? JOURNAL.exec(path)?.[1] : undefined
    if (database === undefined) return undefined
    const { tree } = this.#state
    const live = tree.at(database)
    const found = live === undefined ? this.at(database).next().value?.trashed.inode : tree.inode(live)
    return found?.type === 'file' ? database : undefined
  }

  /** Points the earlier versions and former contents of a restored entry at its new inode. */
  redirect({ path, number }: Trashed, restored: number): void {
    for (const { id, trashed } of [...this.within(path, '')])
      if (trashed.directory === number) this.put(id, { ...trashed, directory: restored })
      else if ((trashed.successor ?? trashed.number) === number) this.put(id, { ...trashed, successor: restored })
  }

  /** Gives up a store's copy of an entry; see `release-trash`. */
  release(id: number, store: number, { keepsLast }: { readonly keepsLast: boolean }): void {
    const { maps } = this.#state
    const trashed = this.get(id)
    const map = trashed?.inode.map
    if (!trashed || map === undefined || !maps.usesStore(map, store)) return
    const hasOtherCopies = maps.dropStore(map, store)
    if (hasOtherCopies) this.put(id, { ...trashed, isThinned: true })
    else if (!keepsLast) this.#evictEntry(id, trashed)
  }

  delete(id: number, { path, number, inode, groupMs }: Trashed): void {
    const { rows, maps } = this.#state
    const ids = this.#idsByInode?.get(number)
    if (ids?.length === 1) this.#idsByInode?.delete(number)
    else ids?.splice(ids.indexOf(id), 1)
    rows.history.trash.delete(idKey(id))
    rows.history.trashByPath.delete(pathKey(path, id))
    this.#addBytes(-inode.sizeBytes)
    if (inode.map !== undefined) maps.discard(inode.map, groupMs)
  }

  /**
   * Deletes up to `countMax` entries that are at least `keptMs` old, oldest first. With `store`, considers only those
   * that have data on it. Returns their size, and the age of the oldest one that remains.
   */
  evict({ keptMs, countMax, wantedBytes = Infinity, store }: EvictOptions): {
    evictedBytes?: number
    trashAgeMs?: number
  } {
    const { rows, maps, atMs } = this.#state
    const evicted: [number, Trashed][] = []
    let evictedBytes = 0
    let oldestMs: number | undefined
    for (const [key, trashed] of rows.history.trash.entriesFrom('')) {
      const { map } = trashed.inode
      if (store !== undefined && (map === undefined || !maps.usesStore(map, store))) continue
      const ageMs = Math.max(0, Math.floor(atMs) - trashed.groupMs)
      if (ageMs < keptMs || evicted.length === countMax || evictedBytes >= wantedBytes) {
        oldestMs = ageMs
        break
      }
      evicted.push([Number(key), trashed])
      evictedBytes = Math.min(Number.MAX_SAFE_INTEGER, evictedBytes + trashed.inode.sizeBytes)
    }
    for (const [id, trashed] of evicted) this.#evictEntry(id, trashed)
    return { ...(evictedBytes > 0 && { evictedBytes }), ...(oldestMs !== undefined && { trashAgeMs: oldestMs }) }
  }

  protected put(id: number, trashed: Trashed): void {
    this.#state.rows.history.trash.set(idKey(id), trashed)
  }

  #evictEntry(id: number, trashed: Trashed): void {
    this.delete(id, trashed)
    this.#state.rows.history.marks.set('evicted-trash', Math.max(trashed.groupMs, this.evictedMs ?? 0))
  }

  #index(number: number, id: number): void {
    const ids = this.#idsByInode?.get(number)
    if (ids) ids.push(id)
    else this.#idsByInode?.set(number, [id])
  }

  #addBytes(bytes: number): void {
    const sizeBytes = Math.max(0, Math.min(Number.MAX_SAFE_INTEGER, this.sizeBytes + bytes))
    this.#state.rows.history.marks.set('trash-bytes', sizeBytes)
  }

  *#withPrefix(prefix: string, from: string): Generator<Listed, void> {
    for (const [key, id] of this.#state.rows.history.trashByPath.entriesFrom(from > prefix ? from : prefix)) {
      const trashed = key.startsWith(prefix) && this.get(id)
      if (!trashed) return
      yield { key, id, trashed }
    }
  }
}

interface Listed {
  readonly key: string
  readonly id: number
  readonly trashed: Trashed
}

function pathKey(path: string, id: number): string {
  return `${path}\0${idKey(Number.MAX_SAFE_INTEGER - id)}`
}
