import { RoostError } from '../../../overlay/index.ts'
import { encodeManifest, sha256Of, type Entry } from '../../data/folders/index.ts'
import type { FolderStore } from '../../data/store/index.ts'
import { savedName } from './saved-stores.ts'

/** The snapshot that chunks are written for while its hash is not known yet. */
const UNNAMED = savedName('0'.repeat(64))
/** Small chunks are written together up to these limits, so that they share a pack. */
const BATCH = { bytesMax: 4 * 1024 ** 2, countMax: 2_000 } as const

/** Writes a new snapshot to a store that is in use, leaving out the chunks that it has already. */
export class ChunkWriter {
  addedBytes = 0
  readonly #store: FolderStore
  readonly #batch = new Map<string, Uint8Array>()
  #batchBytes = 0

  constructor(store: FolderStore) {
    this.#store = store
  }

  /** The caller may reuse the buffer afterwards. */
  async add(chunk: Uint8Array, sha256 = sha256Of(chunk)): Promise<void> {
    if (this.#batch.has(sha256) || this.#store.has(UNNAMED, sha256, chunk.length)) return
    this.#batch.set(sha256, Buffer.from(chunk))
    this.#batchBytes += chunk.length
    if (this.#batchBytes >= BATCH.bytesMax || this.#batch.size >= BATCH.countMax) await this.#flush()
  }

  /** Adds the manifest, and returns the snapshot's hash once all of it is on disk. */
  async finish(entries: readonly Entry[]): Promise<string> {
    const { sha256, chunks } = encodeManifest(entries, 'content-defined')
    for (const [hash, chunk] of chunks) await this.add(chunk, hash)
    await this.#flush()
    if ((await this.#store.missing(savedName(sha256))).chunks.length === 0) return sha256
    throw new RoostError('DISK_FULL', 'the disk has no room for a copy of the files')
  }

  async #flush(): Promise<void> {
    await this.#store.write(UNNAMED, [...this.#batch.values()], [...this.#batch.keys()])
    this.addedBytes += this.#batchBytes
    this.#batch.clear()
    this.#batchBytes = 0
  }
}
