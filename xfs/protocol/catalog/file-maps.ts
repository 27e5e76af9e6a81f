import { RoostError } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import { COPIES_COUNT_MAX } from './policy.ts'
import { BLOCK_EXTENTS_COUNT, blockKey, type ArchiveCopy, type Extent, type Rows, type Upload } from './rows.ts'
import { findReferringSnapshot } from './snapshots.ts'

/** The maximum number of uploads in progress. One that stalls for `UPLOAD_MS` of group time loses its objects. */
const UPLOADS_COUNT_MAX = 1_024
export const UPLOAD_MS = 24 * 3_600_000
/** How long the map of a deleted or overwritten file is kept, so that open readers can finish. */
export const RETIRED_MS = 3_600_000
/**
 * The maximum number of blocks that each command garbage-collects in addition to its own work. The limit keeps commands
 * fast however much garbage there is.
 */
const SWEPT_COUNT_MAX = 8

/** The position of an extent in a map. */
export interface ExtentPosition {
  readonly map: number
  readonly block: number
  readonly at: number
}

/**
 * Records which objects make up each file. A map is a list of blocks of extents. It is written once and belongs to one
 * file.
 */
export class FileMaps {
  readonly #rows: Rows
  /** Counted on first use, and kept up to date from then on. */
  #keptBytes: number | undefined

  constructor(rows: Rows) {
    this.#rows = rows
  }

  /** The total size of the maps that only snapshots use. */
  get keptBytes(): number {
    return (this.#keptBytes ??= [...this.#rows.kept.entriesFrom('')].reduce(
      (sum, [, map]) => sum + this.#bytesOf(map),
      0,
    ))
  }

  /** Discards what was derived from the rows, because they have been replaced. */
  forget(): void {
    this.#keptBytes = undefined
  }

  block(map: number, block: number): readonly Extent[] {
    return this.#rows.blocks.get(blockKey(map, block)) ?? []
  }

  /** Reports whether a map can still be read. The map of a deleted file is eventually garbage-collected. */
  exists(map: number): boolean {
    return this.#rows.blocks.get(blockKey(map, 0)) !== undefined
  }

  /** Returns a map's copy in an archive, if it has one. */
  copyOf(map: number | undefined): ArchiveCopy | undefined {
    return map === undefined || this.#rows.archived.size === 0 ? undefined : this.#rows.archived.get(String(map))
  }

  isFreed(map: number | undefined): boolean {
    return this.copyOf(map)?.isFreed === true
  }

  /** Throws `FILE_ARCHIVED` if a map is freed. */
  requireUnfreed(map: number | undefined, path: string): void {
    if (!this.isFreed(map)) return
    const message = `${path || 'this file'} is archived in ${this.copyOf(map)?.archive}; bring it back with \`roost fs recall\``
    throw new RoostError('FILE_ARCHIVED', message)
  }

  /** Takes all stores off a map that has a copy in an archive. */
  free(map: number): void {
    const withoutStores = (extent: Extent): Extent => ({ ...extent, stores: [] })
    this.#rows.archived.set(String(map), { ...this.copyOf(map)!, isFreed: true })
    for (const [block, extents] of this.#blocksOf(map))
      this.#rows.blocks.set(blockKey(map, block), extents.map(withoutStores))
  }

  /** Gives an extent of a freed map its stores. */
  restore({ map, block, at }: ExtentPosition, stores: readonly number[]): void {
    const extents = this.block(map, block)
    this.#rows.blocks.set(blockKey(map, block), extents.with(at, { ...extents[at]!, stores }))
  }

  /** Makes a freed map readable again. Returns false, and changes nothing, if one of its objects has no store. */
  finishRestore(map: number): boolean {
    const isMissing = ({ hash, stores }: Extent): boolean => hash !== '' && stores.length === 0
    if (this.#blocksOf(map).some(([, extents]) => extents.some(isMissing))) return false
    const { isFreed: _isFreed, ...copy } = this.copyOf(map)!
    this.#rows.archived.set(String(map), copy)
    return true
  }

  /** Returns the maps that no file or snapshot uses: the retired ones and those in the trash. */
  listDeleted(): Set<number> {
    const maps = new Set(Array.from(this.#rows.retired.entriesFrom(''), ([, map]) => map))
    for (const [, { inode }] of this.#rows.history.trash.entriesFrom('')) if (inode.map) maps.add(inode.map)
    return maps
  }

  usesStore(map: number, store: number): boolean {
    return this.#blocksOf(map).some(([, extents]) => extents.some(({ stores }) => stores.includes(store)))
  }

  extentsOf(map: number): Extent[] {
    return this.#blocksOf(map).flatMap(([, extents]) => extents)
  }

  /** Returns the maps in the trash of which a store has given up its copy. */
  listThinned(): Set<number> {
    const maps = new Set<number>()
    for (const [, { inode, isThinned }] of this.#rows.history.trash.entriesFrom(''))
      if (isThinned && inode.map) maps.add(inode.map)
    return maps
  }

  /** Removes a store from all extents of a map. Returns false, and changes nothing, if it has the only copy of one. */
  dropStore(map: number, store: number): boolean {
    const blocks = this.#blocksOf(map)
    const isOnlyThere = ({ stores }: Extent): boolean => stores.length === 1 && stores[0] === store
    if (blocks.some(([, extents]) => extents.some(isOnlyThere))) return false
    const without = (extent: Extent): Extent => ({ ...extent, stores: extent.stores.filter((one) => one !== store) })
    for (const [block, extents] of blocks) this.#rows.blocks.set(blockKey(map, block), extents.map(without))
    return true
  }

  /** Appends extents to an upload's map, creating the map if necessary. */
  stage(map: number, extents: readonly Extent[], upload: Omit<Upload, 'blocksCount'>): void {
    const stagedCount = this.#stagedCount(map)
    this.keepUpload(map, upload, Math.ceil((stagedCount + extents.length) / BLOCK_EXTENTS_COUNT))
    this.#append(map, stagedCount, extents)
  }

  /** Registers an upload, or records that it is still active. */
  keepUpload(map: number, upload: Omit<Upload, 'blocksCount'>, blocksCount = 0): void {
    if (!this.#rows.uploads.get(String(map))) this.#requireCapacity(upload.atMs)
    this.#rows.uploads.set(String(map), { ...upload, blocksCount })
  }

  /** Reports whether the map is an unfinished upload by this member. */
  isStaged(map: number, by: number): boolean {
    return this.#rows.uploads.get(String(map))?.by === by
  }

  /** Reports whether an upload has the number of extents that a file of this size needs. */
  fits(map: number, sizeBytes: number): boolean {
    return fits(this.#stagedCount(map), sizeBytes)
  }

  /** Completes an upload with its last extents. Returns false if the number of extents does not match the file size. */
  finish(map: number, extents: readonly Extent[], sizeBytes: number): boolean {
    const stagedCount = this.#stagedCount(map)
    if (!fits(stagedCount + extents.length, sizeBytes)) return false
    this.#append(map, stagedCount, extents)
    this.#rows.uploads.delete(String(map))
    return true
  }

  /** Copies a map and returns its number of blocks. Blocks are immutable, so the two maps share them. */
  copy(from: number, to: number): number {
    const blocks = this.#blocksOf(from)
    for (const [block, extents] of blocks) this.#rows.blocks.set(blockKey(to, block), extents)
    return blocks.length
  }

  /** Copies a map together with its place in an archive, for contents that enter or leave the trash. */
  copyWithArchive(from: number, to: number): void {
    const copy = this.copyOf(from)
    this.copy(from, to)
    if (copy) this.#rows.archived.set(String(to), copy)
  }

  /** Deletes an upload that will not become a file's map, and returns its blocks. */
  take(map: number): readonly (readonly [block: number, extents: readonly Extent[]])[] {
    const blocks = this.#blocksOf(map)
    for (const [block] of blocks) this.#rows.blocks.delete(blockKey(map, block))
    this.#rows.uploads.delete(String(map))
    return blocks
  }

  /** Truncates a map. If the file grows again, the removed range reads as zeros. */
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

  /**
   * Records a new replica of an object, optionally replacing a lost one. Returns false if the extent no longer holds
   * the object or has the maximum number of replicas.
   */
  addCopy(
    { map, block, at }: ExtentPosition,
    { hash, store, lost }: { readonly hash: string; readonly store: number; readonly lost: number | undefined },
  ): boolean {
    const extents = this.#rows.blocks.get(blockKey(map, block)) ?? []
    const extent = extents[at]
    if (extent?.hash !== hash || this.#isOnlyInArchive(map, extent)) return false
    const others = extent.stores.filter((known) => known !== lost && known !== store)
    if (others.length === COPIES_COUNT_MAX) return false
    this.#rows.blocks.set(blockKey(map, block), extents.with(at, { ...extent, stores: [...others, store] }))
    return true
  }

  /**
   * Removes a replica of an object. Returns false unless at least `keptCount` of the stores in `kept` still have it.
   */
  dropCopy(
    { map, block, at }: ExtentPosition,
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

  /** Yields every extent that has an object in the grid, starting at a block key. Includes uploads and retired maps. */
  *extentsFrom(
    key: string,
  ): Generator<{ readonly key: string; readonly place: ExtentPosition; readonly extent: Extent }> {
    for (const [blockAt, extents] of this.#rows.blocks.entriesFrom(key)) {
      const [map, block] = blockAt.split('/').map(Number) as [number, number]
      for (const [at, extent] of extents.entries())
        if (extent.hash !== '' && !this.#isOnlyInArchive(map, extent))
          yield { key: blockAt, place: { map, block, at }, extent }
    }
  }

  /**
   * Retires a map that no file uses any more, or assigns it to a snapshot (`from` or older) that may still refer to it.
   */
  retire(map: number, atMs: number, from = ''): void {
    const snapshotId = findReferringSnapshot(this.#rows.snapshots, map, from)
    if (snapshotId !== undefined && this.#keptBytes !== undefined) this.#keptBytes += this.#bytesOf(map)
    if (snapshotId !== undefined) this.#rows.kept.set(`${snapshotId}/${map}`, map)
    else this.discard(map, atMs)
  }

  /** Retires a map that no snapshot refers to. */
  discard(map: number, atMs: number): void {
    this.#rows.retired.set(`${String(Math.floor(atMs)).padStart(16, '0')}/${map}`, map)
  }

  /** Garbage-collects a limited number of expired rows. Returns false if more remain. */
  sweep(atMs: number, countMax = SWEPT_COUNT_MAX, keptMs = RETIRED_MS): boolean {
    return this.#release(atMs, countMax) && this.#clear(atMs, countMax, keptMs)
  }

  /** Retires an upload that will never be committed. */
  abandon(map: number, atMs: number): void {
    this.#rows.uploads.delete(String(map))
    this.discard(map, atMs)
  }

  /** Retires the uploads that have stalled for `UPLOAD_MS`. */
  expireUploads(atMs: number): void {
    for (const [map, upload] of [...this.#rows.uploads.entriesFrom('')]) {
      if (upload.atMs + UPLOAD_MS > atMs) continue
      this.#rows.uploads.delete(map)
      this.retire(Number(map), atMs)
    }
  }

  #isOnlyInArchive(map: number, { stores }: Extent): boolean {
    return stores.length === 0 && this.isFreed(map)
  }

  /** Returns the number of extents that an upload has so far. */
  #stagedCount(map: number): number {
    const last = (this.#rows.uploads.get(String(map))?.blocksCount ?? 0) - 1
    return last < 0 ? 0 : last * BLOCK_EXTENTS_COUNT + this.block(map, last).length
  }

  #append(map: number, stagedCount: number, extents: readonly Extent[]): void {
    let block = Math.floor(stagedCount / BLOCK_EXTENTS_COUNT)
    const left = [...this.block(map, block), ...extents]
    while (left.length > 0) this.#rows.blocks.set(blockKey(map, block++), left.splice(0, BLOCK_EXTENTS_COUNT))
  }

  /** Passes the maps of a deleted snapshot to the next older snapshot that refers to them, or retires them. */
  #release(atMs: number, countMax: number): boolean {
    const { released, kept } = this.#rows
    const snapshotId = released.entriesFrom('').next().value?.[0]
    if (snapshotId === undefined) return true
    for (let left = countMax; left > 0; left--) {
      const next = kept.entriesFrom(`${snapshotId}/`).next().value
      if (!next?.[0].startsWith(`${snapshotId}/`)) {
        released.delete(snapshotId)
        return released.size === 0
      }
      kept.delete(next[0])
      if (this.#keptBytes !== undefined) this.#keptBytes -= this.#bytesOf(next[1])
      this.retire(next[1], atMs, snapshotId)
    }
    return false
  }

  #clear(atMs: number, countMax: number, keptMs: number): boolean {
    for (let left = countMax; left > 0; left--) {
      const oldest = this.#rows.retired.entriesFrom('').next().value
      if (!oldest || Number.parseInt(oldest[0], 10) + keptMs > atMs) return true
      const [key, map] = oldest
      const block = this.#rows.blocks.entriesFrom(blockKey(map, 0)).next().value
      if (block?.[0].startsWith(`${map}/`)) this.#rows.blocks.delete(block[0])
      else {
        this.#rows.retired.delete(key)
        this.#rows.archived.delete(String(map))
      }
    }
    return false
  }

  #bytesOf(map: number): number {
    return this.#blocksOf(map)
      .flatMap(([, extents]) => extents)
      .reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Returns a map's blocks, starting at `from`. A sparse file may have gaps in the block numbers. */
  #blocksOf(map: number, from = 0): readonly (readonly [block: number, extents: readonly Extent[]])[] {
    const blocks: [number, readonly Extent[]][] = []
    for (const [key, extents] of this.#rows.blocks.entriesFrom(blockKey(map, from))) {
      if (!key.startsWith(`${map}/`)) break
      blocks.push([Number(key.slice(key.indexOf('/') + 1)), extents])
    }
    return blocks
  }

  #requireCapacity(atMs: number): void {
    this.expireUploads(atMs)
    if (this.#rows.uploads.size >= UPLOADS_COUNT_MAX)
      throw new RoostError(
        'BUSY',
        `too many large uploads to this volume are in progress (limit: ${UPLOADS_COUNT_MAX})`,
      )
  }
}

function fits(extentsCount: number, sizeBytes: number): boolean {
  return extentsCount === Math.ceil(sizeBytes / OBJECT_BYTES_MAX)
}
