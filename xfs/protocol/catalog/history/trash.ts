import type { EntryName } from '../entry-names.ts'
import type { FileMaps } from '../file-maps.ts'
import { idKey } from '../history-rows.ts'
import { below } from '../path.ts'
import type { Rows, Trashed, Volume } from '../rows.ts'
import { findReferringSnapshot } from '../snapshots.ts'
import type { Tree } from '../tree.ts'
import { locate } from './locations.ts'

/** Bounds the memory that the trash takes on each replica. Beyond it, the oldest entry is evicted. */
export const TRASH_COUNT_MAX = 100_000

interface TrashState {
  readonly rows: Rows
  readonly tree: Tree
  readonly maps: FileMaps
  readonly volume: Volume | undefined
  /** The group time. */
  readonly atMs: number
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

  /**
   * Keeps an inode that is about to lose a name or its contents. Returns true if the trash has taken over its map, which
   * the caller must then not retire. The trash copies a map that a snapshot or another name may still use.
   */
  keep(number: number, reason: Trashed['reason'], atMs: number, name?: EntryName): boolean {
    const { rows, tree, maps, volume } = this.#state
    const entry = volume?.trashMs ? (name ?? tree.namesOf(number)[0]) : undefined
    if (!entry) return false
    const { location, isCut } = locate(tree, entry)
    if (isCut) return false
    const id = this.#state.nextSerial(0)
    const inode = tree.inode(number)
    const { map, linksCount } = inode
    const isShared =
      map !== undefined && (linksCount > 1 || findReferringSnapshot(rows.snapshots, map, '') !== undefined)
    if (isShared) maps.copy(map, id)
    const groupMs = Math.floor(this.#state.atMs)
    const kept = isShared ? { ...inode, map: id } : inode
    rows.history.trash.set(idKey(id), { number, inode: kept, reason, atMs, groupMs, ...location })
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

  delete(id: number, { path, inode, groupMs }: Trashed): void {
    const { rows, maps } = this.#state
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
    for (const [id, trashed] of evicted) {
      this.delete(id, trashed)
      rows.history.marks.set('evicted-trash', Math.max(trashed.groupMs, this.evictedMs ?? 0))
    }
    return { ...(evictedBytes > 0 && { evictedBytes }), ...(oldestMs !== undefined && { trashAgeMs: oldestMs }) }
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
