import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { RoostError } from '../../../../overlay/index.ts'
import {
  chunksOf,
  contentOf,
  cutChunks,
  diskPath,
  encodeManifest,
  sha256Of,
  TimeSlice,
  type Chunk,
  type Chunking,
  type Content,
  type Entry,
  type FileEntry,
} from '../index.ts'
import type { Snapshot } from '../../../protocol/index.ts'
import type { HashCache } from './hash-cache.ts'
import { localFile, unsendable, type LocalFile, type Selection } from './selection.ts'

/** How much recently written content stays in memory, so that it can be sent even if its file is rewritten again. */
const RETAINED_BYTES_MAX = 32 * 1024 ** 2
const RECENT_MS = 60_000
/** How often a file is read before roost gives up on seeing it unchanged. */
const READS_COUNT_MAX = 3
/** O_NONBLOCK guards against a file that was replaced by a named pipe. */
const READ = constants.O_RDONLY | constants.O_NONBLOCK

/** Returns the error for a file that changed while it was being sent. A new snapshot may succeed. */
function fileChanged(file: string): RoostError {
  return new RoostError('CONFLICT', `${file} keeps changing while it is being sent`, {
    hint: 'wait for the program that writes it, or list it in .roostignore',
  })
}

interface HashOptions {
  /** Default: `fixed`. */
  readonly chunking?: Chunking
  readonly signal?: AbortSignal | undefined
  readonly onProgress?: (hashedBytes: number) => void
}

/** Hashes selected files into a snapshot, and then serves its chunks from those files. */
export class LocalSnapshot {
  /** The paths of files that grew while they were read. Each is sent up to the size that it had before. */
  readonly growing: string[] = []
  /** The chunks of the root and the manifest. */
  readonly head: Uint8Array[] = []
  /** The entries of the manifest. */
  readonly entries: Entry[] = []
  readonly #cache: HashCache
  readonly #options: HashOptions
  readonly #slice: TimeSlice
  readonly #chunking: Chunking
  /** The CRC-32 of each chunk that was hashed. It shows a later change in an eighth of the time of SHA-256. */
  readonly #checksums = new Map<string, number>()
  readonly #locations = new Map<string, { readonly file: string; readonly offset: number }>()
  /** The files whose hashes were cached. The daemon usually has them, so their chunks are located only on demand. */
  readonly #unlocated: { readonly file: string; readonly content: Content }[] = []
  readonly #retained = new Map<string, Uint8Array>()
  #retainedBytes = 0
  #hashedBytes = 0

  constructor(cache: HashCache, options: HashOptions = {}) {
    this.#cache = cache
    this.#options = options
    this.#chunking = options.chunking ?? 'fixed'
    this.#slice = new TimeSlice(options.signal)
  }

  /** Hashes the files that the cache does not know. Files that were deleted in the meantime are omitted. */
  async take(selection: Selection): Promise<Snapshot> {
    const { entries } = this
    let [files, bytes] = [0, 0]
    for (const local of selection.entries) {
      if (local.type !== 'file') {
        entries.push(local)
        continue
      }
      const cached = this.#cache.get(local, this.#chunking)
      const entry = cached ? entryOf(local, cached) : await this.#hashFile(local)
      if (entry === undefined) continue
      if (cached) this.#unlocated.push({ file: local.file, content: entry })
      else this.#locate(local.file, entry)
      entries.push(local.laterMtimeMs ? { ...entry, mtimeMs: Math.max(entry.mtimeMs, local.laterMtimeMs) } : entry)
      files += 1
      bytes += entry.size
    }
    const { sha256, version, chunks } = encodeManifest(entries, this.#chunking)
    this.head.push(...chunks.values())
    for (const [name, data] of chunks) this.#retained.set(name, data)
    return { sha256, files, bytes, ...(version === 2 && { version }) }
  }

  /** Reads a chunk into a new buffer. Throws `CONFLICT` if its file no longer has that content. */
  read({ sha256, bytes }: Chunk): Uint8Array {
    const retained = this.#retained.get(sha256)
    if (retained) return Buffer.from(retained)
    if (!this.#locations.has(sha256))
      for (const { file, content } of this.#unlocated.splice(0)) this.#locate(file, content)
    const location = this.#locations.get(sha256)
    if (!location) throw new RoostError('MESSAGE_MALFORMED', `the daemon asked for the unknown chunk ${sha256}`)
    using opened = openIfPresent(location.file)
    const data = opened && readAt(opened.fd, Buffer.allocUnsafe(bytes), location.offset)
    if (data && (crc32(data) === this.#checksums.get(sha256) || sha256Of(data) === sha256)) return data
    this.#cache.delete(location.file)
    throw fileChanged(location.file)
  }

  #locate(file: string, content: Content): void {
    for (const { sha256, offset } of chunksOf(content)) this.#locations.set(sha256, { file, offset })
  }

  async #hashFile({ path, file, ctimeMs, isSecret }: LocalFile): Promise<FileEntry | undefined> {
    using opened = openIfPresent(file)
    if (!opened) return undefined
    for (let count = 0; count < READS_COUNT_MAX; count++) {
      if (this.#slice.isOver) await this.#pause()
      const readAtMs = Date.now()
      const before = localFile(path, file, fstatSync(opened.fd))
      const content = await this.#hashChunks(opened.fd, before).catch((thrown: unknown) => {
        throw unsendable(thrown, file)
      })
      const after = fstatSync(opened.fd)
      if (content.size < before.size) continue
      if (after.size > before.size) this.growing.push(path)
      else if (after.ctimeMs !== before.ctimeMs) continue
      else if (!isSecret && before.ctimeMs === ctimeMs) this.#cache.set(before, content, readAtMs)
      return entryOf(before, content)
    }
    throw fileChanged(file)
  }

  /** Returns less than `size` if the file has shrunk. */
  async #hashChunks(fd: number, { size, ctimeMs }: LocalFile): Promise<Content> {
    const chunks: Chunk[] = []
    const isRetained = Date.now() - ctimeMs < RECENT_MS && this.#retainedBytes + size <= RETAINED_BYTES_MAX
    if (isRetained) this.#retainedBytes += size
    for (const data of cutChunks(size, this.#chunking, (into, position) => readSync(fd, into, { position }))) {
      const sha256 = sha256Of(data)
      chunks.push({ sha256, bytes: data.length })
      if (isRetained) this.#retained.set(sha256, Buffer.from(data))
      else this.#checksums.set(sha256, crc32(data))
      this.#hashedBytes += data.length
      if (data.length < size && this.#slice.isOver) await this.#pause()
    }
    return contentOf(chunks, this.#chunking)
  }

  #pause(): Promise<void> {
    this.#options.onProgress?.(this.#hashedBytes)
    return this.#slice.next()
  }
}

function entryOf({ type, path, mode, mtimeMs }: LocalFile, content: Content): FileEntry {
  return { type, path, mode, mtimeMs, ...content }
}

function openIfPresent(file: string): (Disposable & { readonly fd: number }) | undefined {
  try {
    const fd = openSync(diskPath(file), READ)
    return { fd, [Symbol.dispose]: () => closeSync(fd) }
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw unsendable(thrown, file)
  }
}

/** Fills a buffer from a file. Returns undefined if the file ends too soon. */
function readAt(fd: number, buffer: Buffer, offset: number): Buffer | undefined {
  for (let filled = 0; filled < buffer.length;) {
    const count = readSync(fd, buffer, filled, buffer.length - filled, offset + filled)
    if (count === 0) return undefined
    filled += count
  }
  return buffer
}
