import {
  closeSync,
  constants,
  copyFileSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import { countBufferGarbage } from '../../../lib/common/index.ts'
import { Flusher, mapDiskError, SINGLE_SYNCS_COUNT_MAX, writeFileAtomicSync } from '../../../lib/common/disk/index.ts'
import { BoundedMap, Mutex } from '../../../overlay/index.ts'
import { diskError } from '../disk/index.ts'
import { sha256Of, TimeSlice, type Chunk } from '../folders/index.ts'
import { ChunkPacks, unlessMissing, type NamedChunk } from './chunk-packs.ts'

/** Flushing starts in the background after this much, so that little is left at the end of a transfer. */
const UNSYNCED_BYTES_MAX = 8 * 1024 ** 2
/** How many of the latest large chunks have a CRC-32 in memory. It finds damage in an eighth of the time of SHA-256. */
const CHECKSUMS_COUNT_MAX = 16_384
const LARGE_BYTES_MIN = 64 * 1024
/** Fewer small chunks than this get a file each, so that edits do not add many tiny packs to the index. */
const PACKED_COUNT_MIN = 8
/** Once a transfer has given this much a file each, its large chunks share packs, which take a hundredth of the flushes. */
const UNPACKED_BYTES_MAX = 16 * 1024 ** 2
const PACKS = 'packs'

/** A directory of files that are named by their SHA-256, in 16 subdirectories, and of packs of chunks. */
export class ChunkFiles {
  readonly packs: ChunkPacks
  readonly #root: string
  readonly #onLoss: () => void
  readonly #unsynced = new Set<string>()
  readonly #unsyncedDirectories = new Set<string>()
  readonly #flusher = new Flusher()
  readonly #syncing = new Mutex()
  readonly #checksums = new BoundedMap<string, number>(CHECKSUMS_COUNT_MAX)
  #unsyncedBytes = 0
  /** How much was written since the last `sync`. */
  #transferBytes = 0
  #failure: Error | undefined
  #mayClone = process.platform === 'linux'

  /** `onLoss` is called when chunks are removed because they are damaged or could not be flushed. */
  constructor(root: string, onLoss: () => void) {
    this.#root = root
    this.#onLoss = onLoss
    this.packs = new ChunkPacks(`${root}/${PACKS}`, (path, data) => this.#writeFile(path, data))
  }

  /** Returns a chunk's size, or undefined if it is not stored. */
  sizeOf(sha256: string): number | undefined {
    return this.packs.sizeOf(sha256) ?? statSync(this.#pathOf(sha256), { throwIfNoEntry: false })?.size
  }

  /** Reads and verifies a chunk. Returns undefined if it is missing or damaged, and removes a damaged one. */
  read(sha256: string): Uint8Array | undefined {
    const packed = this.packs.read(sha256)
    const data = packed ?? readIfPresent(this.#pathOf(sha256))
    if (data === undefined) return undefined
    countBufferGarbage(data.length)
    const checksum = this.#checksums.get(sha256)
    if (checksum === undefined ? sha256Of(data) === sha256 : crc32(data) === checksum) return data
    if (packed) this.packs.erase(sha256)
    else rmSync(this.#pathOf(sha256))
    this.#onLoss()
    return undefined
  }

  /** Makes an open, empty file a reflink of a large chunk, without verifying it. Returns whether it could. */
  clone({ sha256, bytes }: Chunk, fd: number): boolean {
    if (!this.#mayClone || bytes < LARGE_BYTES_MIN || this.packs.sizeOf(sha256) !== undefined) return false
    try {
      copyFileSync(this.#pathOf(sha256), `/proc/self/fd/${fd}`, constants.COPYFILE_FICLONE_FORCE)
      return true
    } catch {
      // Most file systems have no reflinks. Any other failure recurs when the caller writes the file.
      this.#mayClone = false
      return false
    }
  }

  /**
   * Stores chunks, and yields after each file. They survive a power failure only after `sync`. A large chunk for which
   * `isWholeFile` holds keeps a file of its own, so that it can be cloned.
   */
  *write(chunks: readonly NamedChunk[], isWholeFile: (sha256: string) => boolean): Generator<void, void, void> {
    const unpacked = chunks.filter(({ sha256 }) => this.packs.sizeOf(sha256) === undefined)
    const small = unpacked.filter(({ data }) => data.length < LARGE_BYTES_MIN)
    const isPacked = small.length >= PACKED_COUNT_MIN
    if (isPacked) yield this.packs.write(small)
    for (const { sha256, data } of unpacked) {
      const isLarge = data.length >= LARGE_BYTES_MIN
      if (isPacked && !isLarge) continue
      if (isLarge && this.#transferBytes >= UNPACKED_BYTES_MAX && !isWholeFile(sha256)) this.#append({ sha256, data })
      else this.#writeFile(this.#pathOf(sha256), data)
      if (isLarge) this.#checksums.set(sha256, crc32(data))
      yield
    }
  }

  #append(chunk: NamedChunk): void {
    // The open pack may yet be lost, so it must not stand in for a file that is durable.
    if (this.sizeOf(chunk.sha256) === chunk.data.length) return
    try {
      this.#noteWrite(this.packs.append(chunk), chunk.data.length)
    } catch (thrown) {
      this.#onLoss()
      throw diskError(thrown, 'cannot store the folder', 'STORE_FAILED')
    }
  }

  #writeFile(path: string, data: Uint8Array): void {
    try {
      writeChunk(path, data)
    } catch (thrown) {
      throw diskError(thrown, 'cannot store the folder', 'STORE_FAILED')
    }
    this.#noteWrite(path, data.length)
  }

  #noteWrite(path: string, bytes: number): void {
    countBufferGarbage(bytes)
    this.#transferBytes += bytes
    this.#unsynced.add(path)
    this.#unsyncedDirectories.add(dirname(path)).add(this.#root)
    this.#unsyncedBytes += bytes
    if (this.#unsyncedBytes >= UNSYNCED_BYTES_MAX && this.#unsynced.size <= SINGLE_SYNCS_COUNT_MAX) {
      this.#unsyncedBytes = 0
      void this.#syncing.run(() => this.#flush())
    }
  }

  /** Makes the chunks durable. Throws if that fails, or has failed in the background since the last call. */
  sync(): Promise<void> {
    return this.#syncing.run(async () => {
      this.packs.seal()
      this.#transferBytes = 0
      const directories = [...this.#unsyncedDirectories]
      this.#unsyncedDirectories.clear()
      await this.#flush(directories)
      const failure = this.#failure
      this.#failure = undefined
      if (failure) throw failure
    })
  }

  async #flush(directories: readonly string[] = []): Promise<void> {
    const paths = [...this.#unsynced]
    this.#unsynced.clear()
    try {
      await this.#flusher.flush([...paths, ...directories])
    } catch (thrown) {
      this.#failure = diskError(thrown, 'cannot store the folder', 'STORE_FAILED')
      for (const directory of directories) this.#unsyncedDirectories.add(directory)
      // Another flush could succeed without writing anything, so the chunks must be sent again.
      for (const path of paths) await rm(path, { force: true }).catch(() => this.#unsynced.add(path))
      this.packs.release()
      this.#onLoss()
    }
  }

  /** Removes all other chunks, except from packs that consist mostly of these. */
  async retain(wanted: ReadonlySet<string>): Promise<void> {
    const slice = new TimeSlice()
    for (const digit of (await readdir(this.#root).catch(unlessMissing)) ?? [])
      for (const name of digit === PACKS ? [] : await readdir(`${this.#root}/${digit}`)) {
        if (slice.isOver) await slice.next()
        if (!wanted.has(name)) rmSync(`${this.#root}/${digit}/${name}`, { force: true })
      }
    await this.packs.retain(wanted, () => this.sync())
  }

  #pathOf(sha256: string): string {
    return `${this.#root}/${sha256[0]}/${sha256}`
  }
}

/**
 * Writes a new chunk under its own name, which takes half the time of a temporary file. If the daemon is killed
 * meanwhile, the file has the wrong size and counts as missing. An existing file may be durable, and is replaced whole.
 */
function writeChunk(path: string, data: Uint8Array): void {
  let fd: number
  try {
    fd = openSync(path, 'wx', 0o600)
  } catch {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    return writeFileAtomicSync(path, data, { sync: false })
  }
  try {
    using _file = { [Symbol.dispose]: () => closeSync(fd) }
    writeFileSync(fd, data)
  } catch (thrown) {
    rmSync(path, { force: true })
    throw mapDiskError(thrown, path)
  }
}

function readIfPresent(path: string): Buffer | undefined {
  try {
    return readFileSync(path)
  } catch (thrown) {
    return unlessMissing(thrown as NodeJS.ErrnoException)
  }
}
