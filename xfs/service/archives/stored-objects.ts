import type { PeerId } from '../../../overlay/index.ts'
import {
  BLOCK_BYTES,
  BLOCK_EXTENTS_COUNT,
  OBJECT_BYTES_MAX,
  VolumeSession,
  type ChunkCipher,
} from '../../protocol/index.ts'

/** A file's map, with the key that lets its readers fetch it. */
export interface FileMap {
  readonly map: number
  readonly key: Uint8Array
  readonly sizeBytes: number
}

/** A chunk that has an object. The file uses the first `bytes` of it, which after a truncation are not all. */
export interface Chunk {
  readonly index: number
  readonly hash: string
  readonly bytes: number
  readonly stores: readonly PeerId[]
}

/** An object as the stores keep it. */
export interface ChunkObject {
  readonly chunk: Chunk
  readonly object: Uint8Array
}

const UNCHANGED: ChunkCipher = { isPlain: false, encrypt: (bytes) => bytes, decrypt: (stored) => stored }

/** Reads and writes objects exactly as they are stored, and so needs no key for an encrypted volume. */
export class ObjectSession extends VolumeSession {
  override async cipher(): Promise<ChunkCipher> {
    return UNCHANGED
  }

  /** Yields the chunks of a map in order, without its holes. */
  async *chunksOf({ map, key, sizeBytes }: FileMap): AsyncGenerator<Chunk, void, void> {
    for (let block = 0; block * BLOCK_BYTES < sizeBytes; block++) {
      const { stores, extents } = await this.query('archive-block', { type: 'archive-block', map, key, block })
      for (const [at, { hash, bytes, stores: places }] of extents.entries()) {
        const index = block * BLOCK_EXTENTS_COUNT + at
        const usedBytes = Math.min(bytes, sizeBytes - index * OBJECT_BYTES_MAX)
        if (hash !== '') yield { index, hash, bytes: usedBytes, stores: places.map((place) => stores[place]!) }
      }
    }
  }
}
