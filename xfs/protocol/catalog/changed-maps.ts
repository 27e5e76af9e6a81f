import { BLOCK_EXTENTS_COUNT, blockKey, type Extent, type Rows } from './rows.ts'
import type { FileMaps } from './file-maps.ts'

/** A placeholder extent. It means "unchanged" in a draft and "all zeros" in a file. */
const EMPTY_EXTENT: Extent = { hash: '', bytes: 0, stores: [] }

/** Extents, and the index in the file of the chunk that each one holds. */
export interface IndexedExtents {
  readonly pieces: readonly number[]
  readonly extents: readonly Extent[]
}

export interface MapChange {
  /** The file's previous map, or undefined if the file was empty. */
  readonly from: number | undefined
  /** How many bytes of the previous contents remain. The rest reads as zeros. */
  readonly keptBytes: number
  /** The draft that holds the chunks sent earlier, if any. */
  readonly draft: number | undefined
  readonly last: IndexedExtents
  readonly sizeBytes: number
}

/**
 * Builds the maps of partially rewritten files. A large change is collected over several commands in a draft: a map
 * that belongs to no file and lists only the changed chunks. A draft therefore still applies if another writer changes
 * the file in the meantime.
 */
export class ChangedMaps {
  readonly #rows: Rows
  readonly #maps: FileMaps

  constructor(rows: Rows, maps: FileMaps) {
    this.#rows = rows
    this.#maps = maps
  }

  /** Adds chunks to a draft, creating the draft if necessary. */
  draft(map: number, pieces: IndexedExtents, upload: { readonly by: number; readonly atMs: number }): void {
    this.#maps.keepUpload(map, upload)
    this.#writeExtents(map, pieces)
  }

  /**
   * Builds the file's new map and deletes the draft. Garbage-collects as many blocks as it copies, so garbage cannot
   * pile up.
   */
  make(map: number, { from, keptBytes, draft, last, sizeBytes }: MapChange, atMs: number): void {
    const copiedCount = from === undefined ? 0 : this.#maps.copy(from, map)
    this.#maps.cut(map, keptBytes)
    if (draft !== undefined) {
      for (const [block, extents] of this.#maps.take(draft)) {
        const changed = [...extents.entries()].filter(([, { bytes }]) => bytes > 0)
        const first = block * BLOCK_EXTENTS_COUNT
        this.#writeExtents(map, {
          pieces: changed.map(([at]) => first + at),
          extents: changed.map(([, extent]) => extent),
        })
      }
    }
    this.#writeExtents(map, last)
    this.#maps.cut(map, sizeBytes)
    // A map only exists if it has a first block.
    if (this.#maps.block(map, 0).length === 0) this.#rows.blocks.set(blockKey(map, 0), [EMPTY_EXTENT])
    this.#maps.sweep(atMs, copiedCount)
  }

  #writeExtents(map: number, { pieces, extents }: IndexedExtents): void {
    const blocks = new Map<number, Extent[]>()
    for (const [at, chunk] of pieces.entries()) {
      const block = Math.floor(chunk / BLOCK_EXTENTS_COUNT)
      const updated = blocks.get(block) ?? [...this.#maps.block(map, block)]
      blocks.set(block, updated)
      while (updated.length <= chunk % BLOCK_EXTENTS_COUNT) updated.push(EMPTY_EXTENT)
      updated[chunk % BLOCK_EXTENTS_COUNT] = extents[at]!
    }
    for (const [block, updated] of blocks) this.#rows.blocks.set(blockKey(map, block), updated)
  }
}
