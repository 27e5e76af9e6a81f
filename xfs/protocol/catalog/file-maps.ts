import { RoostError } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import { COPIES_COUNT_MAX } from './policy.ts'
import { BLOCK_EXTENTS_COUNT, blockKey, type Extent, type Rows, type Upload } from './rows.ts'
import { holderOf } from './snapshots.ts'

/** Uploads under way; and how long one may stand still, of the group's time, before its objects are given up. */
export const UPLOADS_COUNT_MAX = 1_024
export const UPLOAD_MS = 24 * 3_600_000
/** How long the map of a file that is gone or has other bytes now is kept: who reads it reads on. */
export const RETIRED_MS = 3_600_000
/** Blocks that one command clears away, whatever else it does: no command takes long for what others have left. */
const SWEPT_COUNT_MAX = 8

/** Where an extent stands. */
export interface ExtentPlace {
  readonly map: number
  readonly block: number
  readonly at: number
}

/** Which objects files are made of. A map is a list of blocks of extents; it is written once, and then belongs to one file. */
export class FileMaps {
  readonly #rows: Rows

  constructor(rows: Rows) {
    this.#rows = rows
  }

  block(map: number, block: number): readonly Extent[] {
    return this.#rows.blocks.get(blockKey(map, block)) ?? []
  }

  /** Whether this map can still be read: who reads a file that is gone may come too late. */
  isThere(map: number): boolean {
    return this.#rows.blocks.get(blockKey(map, 0)) !== undefined
  }

  /** Adds the next extents to a map that is being written, which is a new one, under this number, where there is none yet. */
  stage(map: number, extents: readonly Extent[], upload: Omit<Upload, 'blocksCount'>): void {
    const stagedCount = this.#stagedCount(map)
    this.keepUpload(map, upload, Math.ceil((stagedCount + extents.length) / BLOCK_EXTENTS_COUNT))
    this.#append(map, stagedCount, extents)
  }

  /** Somebody goes on writing a map, or begins to. */
  keepUpload(map: number, upload: Omit<Upload, 'blocksCount'>, blocksCount = 0): void {
    if (!this.#rows.uploads.get(String(map))) this.#requireRoom(upload.atMs)
    this.#rows.uploads.set(String(map), { ...upload, blocksCount })
  }

  /** Whether this member has such a map under way. */
  isStaged(map: number, by: number): boolean {
    return this.#rows.uploads.get(String(map))?.by === by
  }

  /** Ends an upload with its last extents: the map is a file's from now on. False where it is not one of a file of this size. */
  finish(map: number, extents: readonly Extent[], sizeBytes: number): boolean {
    const stagedCount = this.#stagedCount(map)
    if (!fits(stagedCount + extents.length, sizeBytes)) return false
    this.#append(map, stagedCount, extents)
    this.#rows.uploads.delete(String(map))
    return true
  }

  /** The same extents under another number: blocks are never changed, and so are shared. Gives how many there are. */
  copy(from: number, to: number): number {
    const blocks = this.#blocksOf(from)
    for (const [block, extents] of blocks) this.#rows.blocks.set(blockKey(to, block), extents)
    return blocks.length
  }

  /** Ends an upload that is to be no file's map, and gives what it had. */
  take(map: number): readonly (readonly [block: number, extents: readonly Extent[]])[] {
    const blocks = this.#blocksOf(map)
    for (const [block] of blocks) this.#rows.blocks.delete(blockKey(map, block))
    this.#rows.uploads.delete(String(map))
    return blocks
  }

  /** Cuts a file of this map: what comes back when it grows again is zeros. */
  cut(map: number, sizeBytes: number): void {
    const extentsCount = Math.ceil(sizeBytes / OBJECT_BYTES_MAX)
    const keptCount = Math.ceil(extentsCount / BLOCK_EXTENTS_COUNT)
    for (const [block] of this.#blocksOf(map, keptCount)) this.#rows.blocks.delete(blockKey(map, block))
    const last = this.#rows.blocks.get(blockKey(map, keptCount - 1))
    if (!last) return
    const lastCount = extentsCount - (keptCount - 1) * BLOCK_EXTENTS_COUNT
    const lastBytes = sizeBytes - (extentsCount - 1) * OBJECT_BYTES_MAX
    const cut = last
      .slice(0, lastCount)
      .map((extent, at) => (at + 1 === lastCount ? { ...extent, bytes: Math.min(extent.bytes, lastBytes) } : extent))
    this.#rows.blocks.set(blockKey(map, keptCount - 1), cut)
  }

  /** One store more has an object, and another perhaps is lost. False where there is no such object any more. */
  addCopy(
    { map, block, at }: ExtentPlace,
    { hash, store, lost }: { readonly hash: string; readonly store: number; readonly lost: number | undefined },
  ): boolean {
    const extents = this.#rows.blocks.get(blockKey(map, block)) ?? []
    const extent = extents[at]
    if (extent?.hash !== hash) return false
    const others = extent.stores.filter((known) => known !== lost && known !== store)
    if (others.length === COPIES_COUNT_MAX) return false
    this.#rows.blocks.set(blockKey(map, block), extents.with(at, { ...extent, stores: [...others, store] }))
    return true
  }

  /** One store less has an object, if so many others of those that are given do. */
  dropCopy(
    { map, block, at }: ExtentPlace,
    {
      hash,
      store,
      kept,
      keptCount,
    }: {
      readonly hash: string
      readonly store: number
      readonly kept: ReadonlySet<number>
      readonly keptCount: number
    },
  ): boolean {
    const extents = this.#rows.blocks.get(blockKey(map, block)) ?? []
    const extent = extents[at]
    if (extent?.hash !== hash) return false
    const others = extent.stores.filter((known) => known !== store)
    if (others.filter((known) => kept.has(known)).length < keptCount) return false
    this.#rows.blocks.set(blockKey(map, block), extents.with(at, { ...extent, stores: others }))
    return true
  }

  /** Every object of every file, from a block on; those of uploads and of files that are still read among them. */
  *extentsFrom(key: string): Generator<{ readonly key: string; readonly place: ExtentPlace; readonly extent: Extent }> {
    for (const [blockAt, extents] of this.#rows.blocks.entriesFrom(key)) {
      const [map, block] = blockAt.split('/').map(Number) as [number, number]
      for (const [at, extent] of extents.entries())
        if (extent.hash !== '') yield { key: blockAt, place: { map, block, at }, extent }
    }
  }

  /** No file has it any more; a snapshot may, of those from this one back. */
  retire(map: number, atMs: number, from = ''): void {
    const holder = holderOf(this.#rows.snapshots, map, from)
    if (holder !== undefined) this.#rows.kept.set(`${holder}/${map}`, map)
    else this.#rows.retired.set(`${String(Math.floor(atMs)).padStart(16, '0')}/${map}`, map)
  }

  /** Clears some of what is over away; false where there is more. */
  sweep(atMs: number, countMax = SWEPT_COUNT_MAX): boolean {
    return this.#release(atMs, countMax) && this.#clear(atMs, countMax)
  }

  /** Extents that an upload has so far. */
  #stagedCount(map: number): number {
    const last = (this.#rows.uploads.get(String(map))?.blocksCount ?? 0) - 1
    return last < 0 ? 0 : last * BLOCK_EXTENTS_COUNT + this.block(map, last).length
  }

  #append(map: number, stagedCount: number, extents: readonly Extent[]): void {
    let block = Math.floor(stagedCount / BLOCK_EXTENTS_COUNT)
    const left = [...this.block(map, block), ...extents]
    while (left.length > 0) this.#rows.blocks.set(blockKey(map, block++), left.splice(0, BLOCK_EXTENTS_COUNT))
  }

  /** Maps that a snapshot had which is gone are the next older one's that has them, or nobody's. */
  #release(atMs: number, countMax: number): boolean {
    const { released, kept } = this.#rows
    const holder = released.entriesFrom('').next().value?.[0]
    if (holder === undefined) return true
    for (let left = countMax; left > 0; left--) {
      const next = kept.entriesFrom(`${holder}/`).next().value
      if (!next?.[0].startsWith(`${holder}/`)) {
        released.delete(holder)
        return released.size === 0
      }
      kept.delete(next[0])
      this.retire(next[1], atMs, holder)
    }
    return false
  }

  #clear(atMs: number, countMax: number): boolean {
    for (let left = countMax; left > 0; left--) {
      const oldest = this.#rows.retired.entriesFrom('').next().value
      if (!oldest || Number.parseInt(oldest[0], 10) + RETIRED_MS > atMs) return true
      const [key, map] = oldest
      const block = this.#rows.blocks.entriesFrom(blockKey(map, 0)).next().value
      if (block?.[0].startsWith(`${map}/`)) this.#rows.blocks.delete(block[0])
      else this.#rows.retired.delete(key)
    }
    return false
  }

  /** From a block on. A file that was written far behind its end has none in between. */
  #blocksOf(map: number, from = 0): readonly (readonly [block: number, extents: readonly Extent[]])[] {
    const blocks: [number, readonly Extent[]][] = []
    for (const [key, extents] of this.#rows.blocks.entriesFrom(blockKey(map, from))) {
      if (!key.startsWith(`${map}/`)) break
      blocks.push([Number(key.slice(key.indexOf('/') + 1)), extents])
    }
    return blocks
  }

  #requireRoom(atMs: number): void {
    for (const [map, upload] of [...this.#rows.uploads.entriesFrom('')]) {
      if (upload.atMs + UPLOAD_MS > atMs) continue
      this.#rows.uploads.delete(map)
      this.retire(Number(map), atMs)
    }
    if (this.#rows.uploads.size >= UPLOADS_COUNT_MAX)
      throw new RoostError('BUSY', `${UPLOADS_COUNT_MAX} large files are being written to this volume already`)
  }
}

function fits(extentsCount: number, sizeBytes: number): boolean {
  return extentsCount === Math.ceil(sizeBytes / OBJECT_BYTES_MAX)
}
