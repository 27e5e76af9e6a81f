import { randomUUID } from 'node:crypto'
import { closeSync, fstatSync, openSync, readdirSync, readSync, rmSync, writeSync } from 'node:fs'
import { sizeOfChunks, TimeSlice, type Chunk } from '../folders/index.ts'

/**
 * Creating a file costs ten times as much as hashing and sending 2 kB, so the small chunks of a batch share one. A pack
 * holds `MAGIC`, the number of chunks, a row for each with its SHA-256 and size, and then their content. Numbers have
 * 32 bits, big-endian. A row whose hash is all zeros is unused, or that of a damaged chunk.
 *
 * The large chunks of a long transfer arrive one by one, and are appended to an *open* pack that starts with unused rows.
 * A crash can leave that pack incomplete, which loses all of it, so it must be sealed before its chunks count as durable.
 * A sealed pack never changes, except that damaged chunks are erased.
 */

const MAGIC = 'RPK1'
const HEAD_BYTES = 8
const HASH_BYTES = 32
const ROW_BYTES = HASH_BYTES + 4
const ERASED = '00'.repeat(HASH_BYTES)
/** The limits of an open pack. Larger ones save few flushes, and take longer to rewrite during garbage collection. */
const OPEN_ROWS_COUNT = 128
const OPEN_BYTES_MAX = 32 * 1024 ** 2

export interface NamedChunk {
  readonly sha256: string
  readonly data: Uint8Array
}

interface Place {
  readonly pack: string
  readonly row: number
  readonly offset: number
  readonly bytes: number
}

type OpenFile = Disposable & { readonly fd: number }

interface Index {
  /** The size of each pack's content, by path. */
  readonly packs: Map<string, number>
  readonly places: Map<string, Place>
  isComplete: boolean
  /** The pack that takes appended chunks, and its next row. */
  open?: { readonly pack: string; readonly row: number } | undefined
}

/** A directory of packs, with an index in memory that is rebuilt from their rows. */
export class ChunkPacks {
  readonly #root: string
  readonly #writeFile: (path: string, data: Uint8Array) => void
  #index: Index = emptyIndex()
  #reading: { readonly pack: string; readonly file: OpenFile; readonly closing: NodeJS.Immediate } | undefined

  constructor(root: string, writeFile: (path: string, data: Uint8Array) => void) {
    this.#root = root
    this.#writeFile = writeFile
  }

  sizeOf(sha256: string): number | undefined {
    return this.#loaded.places.get(sha256)?.bytes
  }

  /** Reads a chunk without verifying it. */
  read(sha256: string): Buffer | undefined {
    const place = this.#loaded.places.get(sha256)
    if (place === undefined) return undefined
    const file = this.#openForReading(place.pack)
    if (file) return readAt(file.fd, place.offset, place.bytes)
    this.release()
    return this.read(sha256)
  }

  /** Opening a pack costs more than reading a small chunk, so it stays open until the event loop turns. */
  #openForReading(pack: string): OpenFile | undefined {
    if (this.#reading?.pack === pack) return this.#reading.file
    this.#closeReading()
    const file = openIfPresent(pack, 'r')
    if (file) this.#reading = { pack, file, closing: setImmediate(() => this.#closeReading()) }
    return file
  }

  #closeReading(): void {
    clearImmediate(this.#reading?.closing)
    this.#reading?.file[Symbol.dispose]()
    this.#reading = undefined
  }

  /** Stores chunks in a new pack. */
  write(chunks: readonly NamedChunk[]): void {
    const [index, path] = [this.#loaded, `${this.#root}/${randomUUID()}`]
    const head = emptyHead(chunks.length)
    for (const [row, chunk] of chunks.entries()) rowOf(chunk).copy(head, rowOffset(row))
    this.#writeFile(path, Buffer.concat([head, ...chunks.map(({ data }) => data)]))
    addPack(
      index,
      path,
      chunks.map(({ sha256, data }) => ({ sha256, bytes: data.length })),
    )
  }

  /** Adds a chunk to the open pack, and returns that pack's path. After an error, all chunks of that pack are gone. */
  append(chunk: NamedChunk): string {
    const index = this.#loaded
    const { pack, row } = index.open ?? { pack: `${this.#root}/${randomUUID()}`, row: 0 }
    const [usedBytes, bytes] = [index.packs.get(pack) ?? 0, chunk.data.length]
    const offset = rowOffset(OPEN_ROWS_COUNT) + usedBytes
    try {
      if (row === 0) this.#writeFile(pack, emptyHead(OPEN_ROWS_COUNT))
      using file = openFile(pack, 'r+')
      writeAt(file.fd, offset, chunk.data)
      writeAt(file.fd, rowOffset(row), rowOf(chunk))
    } catch (thrown) {
      this.release()
      rmSync(pack, { force: true })
      throw thrown
    }
    index.packs.set(pack, usedBytes + bytes)
    index.places.set(chunk.sha256, { pack, row, offset, bytes })
    const hasRoom = row + 1 < OPEN_ROWS_COUNT && usedBytes + bytes < OPEN_BYTES_MAX
    index.open = hasRoom ? { pack, row: row + 1 } : undefined
    return pack
  }

  /** Makes further chunks go to a new pack. */
  seal(): void {
    this.#index.open = undefined
  }

  /** Removes a damaged chunk, and leaves the rest of its pack. */
  erase(sha256: string): void {
    const place = this.#loaded.places.get(sha256)
    if (place === undefined) return
    this.#index.places.delete(sha256)
    using file = openIfPresent(place.pack, 'r+')
    if (file) writeSync(file.fd, Buffer.from(ERASED, 'hex'), 0, HASH_BYTES, rowOffset(place.row))
  }

  /** Builds the index without blocking the event loop, unless it is in memory. */
  async load(): Promise<void> {
    if (this.#index.isComplete) return
    const slice = new TimeSlice()
    for (const _ of this.#fill(this.#index)) if (slice.isOver) await slice.next()
  }

  /** Forgets the packs that are no longer on disk. Someone may have deleted them to free space. */
  async refresh(): Promise<void> {
    const present = new Set(this.#list())
    if ([...this.#index.packs.keys()].some((pack) => !present.has(pack))) this.release()
    await this.load()
  }

  /** Frees the memory of the index until it is needed again. */
  release(): void {
    this.#closeReading()
    this.#index = emptyIndex()
  }

  /**
   * Removes the packs that are less than half wanted. Their wanted chunks move to new packs first, which `sync` must
   * make durable. Nothing may be written meanwhile.
   */
  async retain(wanted: ReadonlySet<string>, sync: () => Promise<void>): Promise<void> {
    this.seal()
    await this.refresh()
    const [{ packs, places }, slice] = [this.#loaded, new TimeSlice()]
    const kept = Map.groupBy(
      [...places].filter(([sha256]) => wanted.has(sha256)),
      ([, { pack }]) => pack,
    )
    const isSparse = (pack: string): boolean =>
      2 * (kept.get(pack) ?? []).reduce((sum, [, { bytes }]) => sum + bytes, 0) <= packs.get(pack)!
    const sparse = [...packs.keys()].filter(isSparse)
    const { unused = [], used = [] } = Object.groupBy(sparse, (pack) => (kept.has(pack) ? 'used' : 'unused'))
    // This comes first, because a full disk has no room for new packs.
    await this.#remove(unused)
    try {
      for (const pack of used) {
        this.write(kept.get(pack)!.flatMap(([sha256]) => withName(sha256, this.read(sha256))))
        if (slice.isOver) await slice.next()
      }
    } finally {
      // Even after a failure, the next call removes the packs whose chunks have moved.
      if (used.length > 0) await sync()
    }
    await this.#remove(used)
  }

  async #remove(packs: readonly string[]): Promise<void> {
    const slice = new TimeSlice()
    for (const pack of packs) {
      rmSync(pack, { force: true })
      if (slice.isOver) await slice.next()
    }
    await this.refresh()
  }

  get #loaded(): Index {
    if (!this.#index.isComplete) Array.from(this.#fill(this.#index))
    return this.#index
  }

  /** Adds the packs on disk to an index, and yields after each. Removes those that a crash has left incomplete. */
  *#fill(index: Index): Generator<void, void, void> {
    for (const pack of this.#list()) {
      if (index.packs.has(pack)) continue
      const rows = readRows(pack)
      if (rows) addPack(index, pack, rows)
      else rmSync(pack, { force: true })
      yield
    }
    index.isComplete = true
  }

  #list(): string[] {
    try {
      return readdirSync(this.#root).map((name) => `${this.#root}/${name}`)
    } catch (thrown) {
      return unlessMissing(thrown as NodeJS.ErrnoException) ?? []
    }
  }
}

function emptyIndex(): Index {
  return { packs: new Map(), places: new Map(), isComplete: false }
}

function addPack({ packs, places }: Index, pack: string, rows: readonly Chunk[]): void {
  let offset = rowOffset(rows.length)
  for (const [row, { sha256, bytes }] of rows.entries()) {
    if (sha256 !== ERASED) places.set(sha256, { pack, row, offset, bytes })
    offset += bytes
  }
  packs.set(pack, offset - rowOffset(rows.length))
}

/** Returns undefined unless the file is a whole pack. */
function readRows(path: string): Chunk[] | undefined {
  using file = openIfPresent(path, 'r')
  if (!file) return undefined
  const [{ size }, head] = [fstatSync(file.fd), readAt(file.fd, 0, HEAD_BYTES)]
  if (size < HEAD_BYTES || head.toString('latin1', 0, MAGIC.length) !== MAGIC) return undefined
  const length = head.readUInt32BE(MAGIC.length)
  if (rowOffset(length) > size) return undefined
  const table = readAt(file.fd, 0, rowOffset(length))
  const rows = Array.from({ length }, (_, row) => ({
    sha256: table.toString('hex', rowOffset(row), rowOffset(row) + HASH_BYTES),
    bytes: table.readUInt32BE(rowOffset(row) + HASH_BYTES),
  }))
  return table.length + sizeOfChunks(rows) === size ? rows : undefined
}

function emptyHead(rowsCount: number): Buffer {
  const head = Buffer.alloc(rowOffset(rowsCount))
  head.write(MAGIC)
  head.writeUInt32BE(rowsCount, MAGIC.length)
  return head
}

function rowOf({ sha256, data }: NamedChunk): Buffer {
  const row = Buffer.allocUnsafe(ROW_BYTES)
  row.write(sha256, 'hex')
  row.writeUInt32BE(data.length, HASH_BYTES)
  return row
}

function rowOffset(row: number): number {
  return HEAD_BYTES + row * ROW_BYTES
}

function withName(sha256: string, data: Uint8Array | undefined): NamedChunk[] {
  return data ? [{ sha256, data }] : []
}

function readAt(fd: number, position: number, bytes: number): Buffer {
  const buffer = Buffer.allocUnsafe(bytes)
  return buffer.subarray(0, readSync(fd, buffer, { position }))
}

function writeAt(fd: number, position: number, data: Uint8Array): void {
  for (let done = 0; done < data.length;) done += writeSync(fd, data, done, data.length - done, position + done)
}

function openFile(path: string, flags: 'r' | 'r+'): OpenFile {
  const fd = openSync(path, flags)
  return { fd, [Symbol.dispose]: () => closeSync(fd) }
}

function openIfPresent(path: string, flags: 'r' | 'r+'): OpenFile | undefined {
  try {
    return openFile(path, flags)
  } catch (thrown) {
    return unlessMissing(thrown as NodeJS.ErrnoException)
  }
}

export function unlessMissing(thrown: NodeJS.ErrnoException): undefined {
  if (thrown.code === 'ENOENT') return undefined
  throw thrown
}
