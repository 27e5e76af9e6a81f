import { closeSync, readSync } from 'node:fs'
import type { Log } from '../../../overlay/contract/index.ts'
import { free, KeyedMutex } from '../../../overlay/index.ts'
import { chunksOf, sha256Of, TimeSlice, type Entry, type FileEntry, type Missing } from '../../data/folders/index.ts'
import { snapshotKey, type FolderStore, type SnapshotName } from '../../data/store/index.ts'
import { changesIn, openWithin, type Sandbox } from '../../execution/results/index.ts'

/** How many finished units are remembered. A search reads the list of results of each that the same member owns. */
const SANDBOXES_COUNT_MAX = 256
/** Less than this is transferred sooner than it is found. */
const MISSING_BYTES_MIN = 1024 ** 2
/** A search ends after this long, before the sender gives up waiting. The rest is transferred. */
const SEARCH_MS_MAX = 120_000

interface Search {
  readonly name: SnapshotName
  readonly wanted: Set<string>
  readonly slice: TimeSlice
}

/** Fills snapshots from the results that their owner's units left on this node, so that those do not travel back. */
export class ResultChunks {
  readonly #store: FolderStore
  readonly #log: Pick<Log, 'debug'>
  readonly #mutex = new KeyedMutex()
  /** Newest first. */
  #finished: readonly { readonly owner: string; readonly sandbox: Sandbox }[] = []

  constructor(store: FolderStore, log: Pick<Log, 'debug'>) {
    this.#store = store
    this.#log = log
  }

  add(owner: string, { path, work }: Sandbox): void {
    this.#finished = [{ owner, sandbox: { path, work } }, ...this.#finished].slice(0, SANDBOXES_COUNT_MAX)
  }

  /** Stores the chunks of a snapshot that are in results, and returns those that are still missing. */
  async missing(name: SnapshotName): Promise<Missing> {
    const missing = await this.#store.missing(name)
    const sandboxes = this.#finished.filter(({ owner }) => owner === name.owner).map(({ sandbox }) => sandbox)
    if (missing.bytes < MISSING_BYTES_MIN || sandboxes.length === 0) return missing
    const wanted = new Set(missing.chunks.map(({ sha256 }) => sha256))
    await this.#mutex.run(snapshotKey(name), () => this.#search(name, wanted, sandboxes))
    return wanted.size === missing.chunks.length ? missing : this.#store.missing(name)
  }

  async #search(name: SnapshotName, wanted: Set<string>, sandboxes: readonly Sandbox[]): Promise<void> {
    const isWanted = (entry: Entry): entry is FileEntry =>
      entry.type === 'file' && entry.chunks.some((chunk) => wanted.has(chunk))
    const files = (await this.#store.manifest(name)).entries.filter(isWanted)
    const byPath = new Map(files.map((file) => [file.path, file]))
    // A result keeps its size and time if it is renamed, or sent from another directory.
    const byStamp = new Map(files.map((file) => [`${file.size} ${Math.round(file.mtimeMs)}`, file]))
    const deadline = AbortSignal.timeout(SEARCH_MS_MAX)
    const search: Search = { name, wanted, slice: new TimeSlice(deadline) }
    for (const sandbox of sandboxes) {
      if (wanted.size === 0 || deadline.aborted) return
      try {
        for (const entry of await changesIn(sandbox)) {
          if (entry.type !== 'file') continue
          const { name: path, bytes, mtimeMs } = entry
          for (const file of new Set([byPath.get(path), byStamp.get(`${bytes} ${Math.round(mtimeMs)}`)]))
            if (file?.size === bytes) await this.#copy(search, sandbox, path, file)
          if (search.slice.isOver) await search.slice.next()
        }
      } catch (error) {
        this.#log.debug({ error }, 'failed to reuse results for a folder, so they are transferred')
      }
    }
  }

  /** Stores the wanted chunks of a result, up to the first that differs from the snapshot's file. */
  async #copy({ name, wanted, slice }: Search, { work }: Sandbox, path: string, file: FileEntry): Promise<void> {
    if (!file.chunks.some((chunk) => wanted.has(chunk))) return
    const fd = openWithin(work, path)
    try {
      for (const { sha256, bytes, offset } of chunksOf(file)) {
        if (!wanted.has(sha256)) continue
        const data = Buffer.alloc(bytes)
        readSync(fd, data, { position: offset })
        if (sha256Of(data) !== sha256) return
        await this.#store.write(name, [data], [sha256])
        free(data)
        wanted.delete(sha256)
        if (slice.isOver) await slice.next()
      }
    } finally {
      closeSync(fd)
    }
  }
}
