import { Batches, Semaphore, type PeerId } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX, UPLOADED_COUNT_MAX, type StoredObject, type UploadedChunk } from '../../protocol/index.ts'
import type { DaemonLink, Patience } from '../session/index.ts'

/** The size of the cache. It serves read-ahead and partial writes; the kernel's page cache serves repeated reads. */
const CACHED_BYTES_MAX = 64 * 2 ** 20
/** What a cached chunk counts as at least, which bounds their number. */
const ENTRY_BYTES_MIN = 16_384
const DOWNLOADS_COUNT_MAX = 16
export const UPLOADS_COUNT_MAX = 8

export interface ChunkAddress {
  readonly hash: string
  /** How much of the object belongs to the file. */
  readonly bytes: number
  readonly stores: readonly PeerId[]
}

interface Upload {
  readonly inode: number
  readonly bytes: Uint8Array
}

/** Reads and writes chunks through the daemon. Chunks are named by their contents, so the cache is never stale. */
export class ChunkStore {
  readonly #link: DaemonLink
  readonly #downloads = new Semaphore(DOWNLOADS_COUNT_MAX)
  readonly #loading = new Map<string, Promise<Uint8Array>>()
  /** Least recently used first. */
  readonly #cached = new Map<string, Uint8Array>()
  readonly #large = this.#uploader(UPLOADS_COUNT_MAX)
  /** Fewer requests at a time make larger batches, which share a disk sync on each store. */
  readonly #small = this.#uploader(2)
  #cachedBytes = 0

  constructor(link: DaemonLink) {
    this.#link = link
  }

  async get({ hash, bytes, stores }: ChunkAddress, patience?: Patience): Promise<Uint8Array> {
    if (hash === '' || bytes === 0) return new Uint8Array()
    const fetch = (): Promise<Uint8Array> => this.#link.call({ type: 'chunk', hash, stores }, patience)
    // A save must not inherit a reader's timeout, nor a reader wait for as long as a save.
    const object = this.#cached.get(hash) ?? (await (patience === 'forever' ? fetch() : this.#load(hash, fetch)))
    this.remember(hash, object)
    return object.subarray(0, bytes)
  }

  /** Stores a chunk on a write quorum, however long that takes. */
  put(inode: number, bytes: Uint8Array): Promise<StoredObject> {
    return (2 * bytes.length > OBJECT_BYTES_MAX ? this.#large : this.#small).add({ inode, bytes })
  }

  /** Lets full stores delete chunks that will not be committed. If this fails, they stay for a few hours. */
  release(objects: Iterable<StoredObject>): void {
    const hashes = Array.from(objects, ({ hash }) => hash).filter((hash) => hash !== '')
    const send = async (): Promise<void> => {
      while (hashes.length > 0)
        await this.#link.call({ type: 'release', hashes: hashes.splice(0, UPLOADED_COUNT_MAX) }, 'once')
    }
    send().catch(() => {})
  }

  remember(hash: string, bytes: Uint8Array): void {
    this.#forget(hash)
    this.#cached.set(hash, bytes)
    this.#cachedBytes += Math.max(ENTRY_BYTES_MIN, bytes.length)
    for (const oldest of this.#cached.keys()) {
      if (this.#cachedBytes <= CACHED_BYTES_MAX) break
      this.#forget(oldest)
    }
  }

  #forget(hash: string): void {
    const bytes = this.#cached.get(hash)
    if (bytes && this.#cached.delete(hash)) this.#cachedBytes -= Math.max(ENTRY_BYTES_MIN, bytes.length)
  }

  #load(hash: string, fetch: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const loading = this.#loading.get(hash) ?? this.#downloads.run(fetch).finally(() => this.#loading.delete(hash))
    this.#loading.set(hash, loading)
    return loading
  }

  #uploader(concurrency: number): Batches<Upload, StoredObject> {
    return new Batches({
      concurrency,
      countMax: UPLOADED_COUNT_MAX,
      weight: { of: ({ bytes }) => bytes.length, max: OBJECT_BYTES_MAX },
      run: async (uploads) => {
        const parts = uploads.map(({ bytes }) => bytes)
        const chunks = await this.#link.upload<UploadedChunk[]>(
          `parts=${uploads.map(({ inode, bytes }) => `${inode}-${bytes.length}`).join('.')}`,
          parts[0] && parts.length === 1 ? parts[0] : Buffer.concat(parts),
        )
        return chunks.map((chunk) => ({ ...chunk, stores: new Map(chunk.stores) }))
      },
    })
  }
}
