import { asRoostError, free, type Semaphore } from '../../../overlay/index.ts'
import {
  chunkRanges,
  DirtyData,
  OBJECT_BYTES_MAX,
  overlay,
  type ChunkEdits,
  type StoredObject,
} from '../../protocol/index.ts'
import type { Written } from '../journal/index.ts'
import type { Patience, Session } from '../session/index.ts'
import type { ChunkStore } from './chunk-store.ts'
import { addressOf, type Piece, type SavedContents } from './saved-contents.ts'
import { Spool } from './spool.ts'

const NOTHING = new Uint8Array()

/** What the unsaved data of all files in a mount shares. */
export interface UploadContext {
  readonly session: Session
  readonly chunks: ChunkStore
  /** Limits how many chunks are in memory to be merged with partial writes. */
  readonly merging: Semaphore
  /** The uploads of complete chunks that are running ahead of a save. */
  readonly uploads: Set<Promise<void>>
  /** The memory that unsaved writes take. */
  heldBytes: number
}

/** The writes to a file since its last save, in memory or already on stores. Either all are appends, or none. */
export class UnsavedData {
  readonly dirty = new DirtyData()
  /** When the oldest chunk that the catalog does not know of was stored. */
  storedMs = Infinity
  readonly #context: UploadContext
  readonly #inode: number
  readonly #onUploadError: () => void
  /** The chunks stored so far, including those that later writes have replaced. */
  readonly #uncommitted = new Set<StoredObject>()
  /** The spool's slot for each chunk that was uploaded ahead. */
  readonly #slots = new Map<StoredObject, number | undefined>()
  #spool: Spool | undefined
  #uploads: Promise<unknown> | undefined
  #isEnded = false

  constructor(context: UploadContext, inode: number, onUploadError: () => void) {
    this.#context = context
    this.#inode = inode
    this.#onUploadError = onUploadError
  }

  get isAppend(): boolean {
    return this.dirty.appendedAt !== undefined
  }

  /** Takes ownership of `bytes`. */
  write(offset: number, bytes: Uint8Array, isAppend: boolean): void {
    this.#edit(() => {
      for (const chunk of this.dirty.write(offset, bytes, isAppend)) if (!chunk.uploading) this.#uploadAhead(chunk)
    })
  }

  truncate(sizeBytes: number): void {
    this.#edit(() => this.dirty.truncate(sizeBytes))
  }

  /** Reads the file with these writes on top. Appends are left out, because they have no offset yet. */
  read(saved: SavedContents, offset: number, length: number): Promise<Uint8Array[]> {
    const sizeBytes = this.isAppend ? saved.sizeBytes : this.dirty.sizeOver(saved.sizeBytes)
    return Promise.all(
      Array.from(chunkRanges(offset, Math.min(length, sizeBytes - offset)), async ({ index, from, until }) => {
        const chunk = this.isAppend ? undefined : this.dirty.chunks.get(index)
        // Copy the unsaved data, because an upload may free it meanwhile.
        const segments = (chunk?.between(from, until) ?? []).map(({ at, bytes }) => ({ at, bytes: bytes.slice() }))
        return overlay(await this.#under(saved, index, chunk), segments, from, until)
      }),
    )
  }

  /** Returns the contents of a file that was empty before, if they are less than a chunk and all in memory. */
  asSmallFile(): Uint8Array | undefined {
    const sizeBytes = this.dirty.sizeOver(0)
    if (this.#uploads || sizeBytes === 0 || sizeBytes >= OBJECT_BYTES_MAX) return undefined
    return overlay(NOTHING, this.dirty.chunks.get(0)?.segments ?? [], 0, sizeBytes)
  }

  /** Stores the chunks that these writes change in a version of the file. */
  async store(saved: SavedContents): Promise<Piece[]> {
    await this.#uploads
    const { appendedAt = saved.sizeBytes, chunks } = this.dirty
    const sizeBytes = this.dirty.sizeOver(saved.sizeBytes)
    if (appendedAt === saved.sizeBytes)
      return Promise.all(Array.from(chunks, ([index, chunk]) => this.#storeMerged(saved, index, chunk, sizeBytes)))
    return Promise.all(
      Array.from(chunkRanges(saved.sizeBytes, sizeBytes - saved.sizeBytes), (range) =>
        this.#context.merging.run(() => this.#storeShifted(saved, range, saved.sizeBytes - appendedAt)),
      ),
    )
  }

  /** Yields what has been written, with later writes after those that they replace. Appends start at offset 0. */
  async *writes(): AsyncGenerator<Written> {
    let mayAskStores = true
    for (const [index, { stored, segments }] of this.dirty.chunks) {
      const start = index * OBJECT_BYTES_MAX - (this.dirty.appendedAt ?? 0)
      // An upload may free the originals meanwhile.
      const copies = segments.map(({ at, bytes }) => ({ at: start + at, bytes: bytes.slice() }))
      if (stored) {
        const bytes = await this.#readBack(stored.object, mayAskStores)
        if (!bytes && this.#context.session.link.isDown) mayAskStores = false
        yield bytes
          ? { at: start, bytes: bytes.subarray(0, stored.keptBytes) }
          : { at: start, missingBytes: stored.keptBytes }
      }
      yield* copies
    }
  }

  /** Stops counting these writes against the mount's memory. They stay readable until `release`. */
  end(): void {
    this.#isEnded = true
    this.#context.heldBytes -= this.dirty.heldBytes
  }

  /** Gives up the local copies, and the stored chunks that were not committed. */
  release(committed: readonly Piece[] = []): void {
    this.#spool?.close()
    for (const [, object] of committed) this.#uncommitted.delete(object)
    this.#context.chunks.release(this.#uncommitted)
  }

  async #readBack(object: StoredObject, mayAskStores: boolean): Promise<Uint8Array | undefined> {
    const { chunks, session } = this.#context
    const slot = this.#slots.get(object)
    try {
      if (slot !== undefined) return await this.#spool?.read(slot)
      return mayAskStores ? await chunks.get(addressOf(object)) : undefined
    } catch (thrown) {
      session.log(`cannot read back an unsaved chunk: ${asRoostError(thrown).message}`)
      return undefined
    }
  }

  /** Runs a change, and accounts for its memory. */
  #edit(apply: () => void): void {
    const before = this.dirty.heldBytes
    apply()
    this.#context.heldBytes += this.dirty.heldBytes - before
  }

  /** Returns what lies under a chunk's unsaved segments now. Anything past its end is zeros. */
  async #under(saved: SavedContents, index: number, chunk?: ChunkEdits, patience?: Patience): Promise<Uint8Array> {
    const { object, keptBytes = Math.min(saved.sizeBytes, this.dirty.keptBytes) - index * OBJECT_BYTES_MAX } =
      chunk?.stored ?? {}
    if (keptBytes <= 0) return NOTHING
    const address = object ? addressOf(object) : await saved.locate(index, patience)
    return address ? (await this.#context.chunks.get(address, patience)).subarray(0, keptBytes) : NOTHING
  }

  async #put(bytes: Uint8Array): Promise<StoredObject> {
    const { chunks } = this.#context
    const object = await chunks.put(this.#inode, bytes)
    this.storedMs = Math.min(this.storedMs, Date.now())
    if (this.#isEnded) chunks.release([object])
    else this.#uncommitted.add(object)
    return object
  }

  /** Stores a chunk that is to be committed with these writes. */
  async putPiece(index: number, bytes: Uint8Array): Promise<Piece> {
    const object = await this.#put(bytes)
    this.#context.chunks.remember(object.hash, bytes)
    return [index, object]
  }

  #uploadAhead(chunk: ChunkEdits): void {
    const { uploads, session } = this.#context
    const bytes = overlay(NOTHING, chunk.segments, 0, OBJECT_BYTES_MAX)
    for (const segment of chunk.segments) if (segment.bytes !== bytes) free(segment.bytes)
    chunk.replace([{ at: 0, bytes }])
    chunk.uploading = bytes
    this.#spool ??= new Spool(session.recovery.directory, !session.volume.isPlain)
    const upload: Promise<void> = Promise.all([this.#put(bytes), this.#spool.add(bytes)])
      .then(([object, slot]) => {
        this.#slots.set(object, slot)
        if (chunk.uploading !== bytes || this.#isEnded) return
        this.#edit(() => this.dirty.uploaded(chunk, object))
        free(bytes)
      })
      .catch(this.#onUploadError)
      .finally(() => uploads.delete(upload))
    uploads.add(upload)
    this.#uploads = Promise.all([this.#uploads, upload]).then(() => {})
  }

  async #storeMerged(saved: SavedContents, index: number, chunk: ChunkEdits, sizeBytes: number): Promise<Piece> {
    const { segments, stored, writtenBytes } = chunk
    if (stored?.keptBytes === OBJECT_BYTES_MAX && segments.length === 0) return [index, stored.object]
    const length = Math.min(OBJECT_BYTES_MAX, sizeBytes - index * OBJECT_BYTES_MAX)
    const put = (under: Uint8Array): Promise<Piece> => this.putPiece(index, overlay(under, segments, 0, length))
    return writtenBytes === length
      ? put(NOTHING)
      : this.#context.merging.run(async () => put(await this.#under(saved, index, chunk, 'forever')))
  }

  /** Stores one chunk of appended data, after the end of the file has moved by `shiftBytes`. */
  async #storeShifted(
    saved: SavedContents,
    { index, from, until }: Readonly<Record<'index' | 'from' | 'until', number>>,
    shiftBytes: number,
  ): Promise<Piece> {
    const bytes = new Uint8Array(until)
    bytes.set(await this.#under(saved, index, undefined, 'forever'))
    let at = from
    for (const source of chunkRanges(index * OBJECT_BYTES_MAX + from - shiftBytes, until - from)) {
      const chunk = this.dirty.chunks.get(source.index)
      const under = chunk?.stored ? await this.#under(saved, source.index, chunk, 'forever') : NOTHING
      bytes.set(overlay(under, chunk?.between(source.from, source.until) ?? [], source.from, source.until), at)
      at += source.until - source.from
    }
    return this.putPiece(index, bytes)
  }
}
