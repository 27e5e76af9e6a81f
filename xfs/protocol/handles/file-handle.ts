import { asRoostError, KeyedMutex, type AbortSignalLike } from '../../../overlay/index.ts'
import {
  BLOCK_STORES_COUNT_MAX,
  COPIES_COUNT_MAX,
  LOCK_END,
  locked,
  posixError,
  unlocked,
  type Entry,
  type LockedRange,
  type Place,
} from '../catalog/index.ts'
import {
  LinkedAbort,
  attestedOf,
  type DataHost,
  type FileReader,
  type FileWriter,
  type StoredObject,
  type OpenFile,
  type ObjectUpload,
  type Stores,
  type VolumeSession,
} from '../data/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import type { StoreOffer } from '../placement.ts'
import { chunkRanges, DirtyData, overlay } from './dirty-data.ts'
import { lockFile, RENEW_MS, type LockOptions, type LockRange } from './file-locks.ts'
import { ChunkCache } from './chunk-cache.ts'

/** The number of dirty chunks (1 MiB each) that a handle buffers before it uploads them ahead of the commit. */
const BUFFERED_COUNT_MAX = 16
/** The memory at which it uploads them sooner, because of many small or repeated writes. */
const HELD_BYTES_MAX = 32 * 1_048_576
/** Chunks registered per command. Their stores fit in one message even with the maximum number of replicas. */
const REGISTERED_COUNT_MAX = BLOCK_STORES_COUNT_MAX / COPIES_COUNT_MAX
/**
 * Objects that are still unregistered after this time are uploaded again, since stores only keep them for a few hours.
 */
const UNREGISTERED_MS_MAX = 3_600_000
/** The maximum number of uncommitted chunks (64 GiB). Writing more triggers an implicit `sync`. */
const CHANGED_COUNT_MAX = 65_536
/** The memory for 8 million separate uncommitted ranges. Writing more also triggers an implicit `sync`. */
const BOUNDS_BYTES_MAX = 64 * 1_048_576
/** The maximum number of commit attempts when other writers keep changing the file. */
const TRIES_COUNT_MAX = 100

const NOTHING = new Uint8Array()

/** What lies under a chunk's writes in memory, and the tag of the base contents in it. Past its end are zeros. */
interface Underlay {
  readonly bytes: Uint8Array
  readonly baseTag: string
}

/** A dirty chunk that has to be uploaded. */
interface BufferedChunk {
  underlay?: Underlay | undefined
  /** The upload of its current contents, if that has begun. */
  sending?: Promise<ObjectUpload> | undefined
}

export interface HandleDependencies {
  readonly host: Pick<DataHost, 'runtime' | 'sleep'>
  readonly reader: FileReader
  readonly writer: FileWriter
  readonly stores: Stores
}

export interface HandleOptions {
  /** If set, a missing file is created with this mode by the first `sync`. */
  readonly mode?: number | undefined
  /** Makes `sync` fail with `ESTALE` if another writer has changed the file since it was opened. */
  readonly isStrict?: boolean
  /** Commits to whichever file has the path at that time, rather than to the inode that was opened. */
  readonly isOfPath?: boolean
  /** Syncs every write, and makes every read see the latest version. */
  readonly isWriteThrough?: boolean
  /** Closes the handle when aborted. */
  readonly signal: AbortSignalLike
}

/**
 * A file open for random-access reads and writes. Reads see the file as it was when opened, plus this handle's writes.
 * `sync` or `close` publishes those writes atomically. Concurrent changes by other writers are preserved unless they
 * overlap. After a `sync`, the handle sees the latest version.
 *
 * Operations on one handle run in the order in which they were called.
 */
export class FileHandle {
  readonly #dependencies: HandleDependencies
  readonly #volume: VolumeSession
  readonly #isStrict: boolean
  readonly #isOfPath: boolean
  readonly #isWriteThrough: boolean
  /** The path by which the file was opened. */
  readonly #path: string
  readonly #ending: LinkedAbort
  readonly #mutex = new KeyedMutex()
  readonly #mode: number | undefined
  readonly #number: number
  /** Refers to the file by inode once it has one, and by path until then. */
  #place: Place
  #file: OpenFile | undefined
  #cache: ChunkCache | undefined
  /** Whether the file must be reopened before its next use, as after a sync. */
  #isStale = false
  /** Whether the unwritten parts of the dirty chunks match the file's current version. */
  #isRebased = true
  #dirty = new DirtyData()
  /** The dirty chunks that are in memory. `#unregistered` has those that are uploaded but not yet registered. */
  readonly #buffered = new Map<number, BufferedChunk>()
  readonly #unregistered = new Set<number>()
  #draft: number | undefined
  #offers: Promise<readonly StoreOffer[]> | undefined
  /** When the oldest unregistered object was uploaded. */
  #sentMs = Infinity
  #locked: readonly LockedRange[] = []
  #isRenewing = false

  /** Use `FileHandles.open` to create a handle. */
  constructor(
    dependencies: HandleDependencies,
    volume: VolumeSession,
    { path, file }: { readonly path: string; readonly file: OpenFile | undefined },
    options: HandleOptions,
  ) {
    this.#dependencies = dependencies
    this.#volume = volume
    this.#isStrict = options.isStrict ?? false
    this.#isOfPath = options.isOfPath ?? false
    this.#isWriteThrough = options.isWriteThrough ?? false
    this.#path = path
    this.#ending = new LinkedAbort(options.signal)
    this.#mode = options.mode
    this.#number = dependencies.host.runtime.rng.below(2 ** 32)
    this.#place = { path }
    this.#setFile(file)
  }

  /** Returns the file's size, including uncommitted writes. */
  sizeBytes(): Promise<number> {
    return this.#runExclusive(async () => this.#sizeBytes)
  }

  /** Reads up to `length` bytes. Returns fewer at the end of the file, and none past it. */
  read(offset: number, length: number): Promise<Uint8Array> {
    return this.#runExclusive(async () => {
      const bytes = new Uint8Array(Math.max(0, Math.min(length, this.#sizeBytes - offset)))
      for (const { index, from, until } of chunkRanges(offset, bytes.length))
        bytes.set(await this.#contentOf(index, from, until), index * OBJECT_BYTES_MAX + from - offset)
      return bytes
    })
  }

  write(offset: number, bytes: Uint8Array): Promise<void> {
    return this.#alter(async () => {
      for (const { index, from, until } of chunkRanges(offset, bytes.length)) {
        const buffered = await this.#change(index)
        const start = index * OBJECT_BYTES_MAX
        const wasComplete = this.#dirty.chunks.get(index)?.writtenBytes === OBJECT_BYTES_MAX
        // The caller may reuse its buffer.
        const copy = new Uint8Array(bytes.subarray(start + from - offset, start + until - offset))
        const [complete] = this.#dirty.write(start + from, copy, false)
        if (complete && !wasComplete) {
          // Upload a full chunk while the next ones are being written.
          const whole = overlay(NOTHING, complete.segments, 0, OBJECT_BYTES_MAX)
          complete.replace([{ at: 0, bytes: whole }])
          buffered.sending = this.#send(whole)
        }
        await this.#flushIfFull()
      }
      if (this.#dirty.chunks.size >= CHANGED_COUNT_MAX || this.#dirty.boundsBytes >= BOUNDS_BYTES_MAX)
        await this.#commit()
    })
  }

  /** Sets the file's size, padding with zeros if it grows. */
  truncate(sizeBytes: number): Promise<void> {
    return this.#alter(async () => {
      const last = Math.floor(sizeBytes / OBJECT_BYTES_MAX)
      const lastBytes = sizeBytes % OBJECT_BYTES_MAX
      if (lastBytes > 0 && this.#dirty.chunks.has(last)) {
        const buffered = await this.#change(last)
        buffered.underlay &&= { ...buffered.underlay, bytes: buffered.underlay.bytes.subarray(0, lastBytes) }
      }
      const dropped = [...this.#dirty.chunks.keys()].filter((number) => number * OBJECT_BYTES_MAX >= sizeBytes)
      // The draft keeps a chunk's earlier contents even if the chunk has been changed since.
      const mayBeInDraft = this.#draft !== undefined && dropped.some((number) => this.#dirty.chunks.get(number)?.stored)
      this.#dirty.truncate(sizeBytes)
      for (const number of dropped) {
        this.#buffered.delete(number)
        this.#unregistered.delete(number)
      }
      // A chunk cannot be removed from a draft, so start a new draft.
      if (mayBeInDraft) this.#abandonDraft()
    })
  }

  /**
   * Commits all writes and returns the file's new metadata. The data is then durable and visible to new readers. Throws
   * `ESTALE` if the file was removed or `ENOLCK` if a lock was lost, and leaves the file unchanged in both cases.
   */
  sync(): Promise<Entry> {
    return this.#runExclusive(() => this.#commit())
  }

  /** Syncs the file, then closes the handle and releases its locks even if the sync failed. */
  async close(): Promise<Entry> {
    try {
      return await this.sync()
    } finally {
      await this.discard()
    }
  }

  /** Closes the handle and discards uncommitted writes. */
  async discard(): Promise<void> {
    if (this.#locked.length > 0)
      await this.#runExclusive(() => this.#unlock({ from: 0, until: LOCK_END })).catch(() => {})
    this.#locked = []
    this.#ending.abort()
    // An operation that is still running needs its data until it fails.
    void this.#mutex.run('', async () => this.#reset())
  }

  /**
   * Locks a byte range, and refreshes the view of the file unless there are uncommitted writes. If the lock expires
   * because it was not renewed for `LOCK_MS`, writes made under it are never committed.
   */
  async lock({ from, until = LOCK_END }: LockRange, options: LockOptions): Promise<void> {
    const { host } = this.#dependencies
    if (!this.#file) await this.sync()
    const wanted = { place: this.#place, handle: this.#number, from, until, isMore: this.#locked.length > 0 }
    await lockFile({ host, volume: this.#volume }, wanted, { ...options, signal: this.#ending })
    this.#locked = locked(this.#locked, { from, until, isExclusive: options.isExclusive })
    if (!this.#isRenewing) void this.#renewLocks()
    if (this.#dirty.chunks.size === 0) this.#isStale = true
  }

  /** Commits all writes and then unlocks a byte range. */
  unlock({ from, until = LOCK_END }: LockRange): Promise<void> {
    return this.#runExclusive(async () => {
      await this.#commit()
      await this.#unlock({ from, until })
    })
  }

  #runExclusive<Result>(act: () => Promise<Result>): Promise<Result> {
    return this.#mutex.run('', async () => {
      if (this.#ending.aborted) throw posixError('EINVAL', this.#path, 'the file handle is closed')
      if (this.#isStale || this.#isWriteThrough) await this.#reopen()
      return act()
    })
  }

  /**
   * Runs a modification. In write-through mode a failed one is discarded, so that the next write does not commit it.
   */
  #alter(act: () => Promise<void>): Promise<void> {
    if (!this.#isWriteThrough) return this.#runExclusive(act)
    return this.#runExclusive(async () => {
      try {
        await act()
        await this.#commit()
      } finally {
        this.#reset()
      }
    })
  }

  async #reopen(): Promise<void> {
    this.#setFile(await openOrNone(this.#dependencies.reader, this.#volume, this.#place, this.#mode))
    this.#isStale = false
  }

  #setFile(file: OpenFile | undefined): void {
    this.#file = file
    this.#cache = file && new ChunkCache(file, this.#ending)
    if (file && !this.#isOfPath) this.#place = { at: file.entry.inode, path: '' }
  }

  get #sizeBytes(): number {
    return this.#dirty.sizeOver(this.#file?.entry.sizeBytes ?? 0)
  }

  /** Returns a range of a chunk's current data. */
  async #contentOf(number: number, from: number, until: number): Promise<Uint8Array> {
    const chunk = this.#dirty.chunks.get(number)
    const buffered = this.#buffered.get(number)
    if (!chunk || !buffered)
      return overlay(await (chunk?.stored ? this.#fetch(chunk.stored.object) : this.#baseOf(number)), [], from, until)
    const isOverwritten = chunk.writtenBytes === OBJECT_BYTES_MAX || (chunk.stored && !chunk.stored.partial)
    if (!isOverwritten) {
      const baseTag = await this.#tagOf(number)
      if (buffered.underlay?.baseTag !== baseTag) {
        const base = await this.#baseOf(number)
        buffered.underlay = { bytes: buffered.underlay ? chunk.rebase(buffered.underlay.bytes, base) : base, baseTag }
      }
    }
    return overlay(buffered.underlay?.bytes ?? NOTHING, chunk.between(from, until), from, until)
  }

  /** Returns a chunk's base contents, as far as they survive truncation. */
  async #baseOf(number: number): Promise<Uint8Array> {
    const bytes = (await this.#cache?.get(number)) ?? NOTHING
    return bytes.subarray(0, Math.max(0, this.#dirty.keptBytes - number * OBJECT_BYTES_MAX))
  }

  /** Returns the tag of a chunk's base contents. */
  async #tagOf(number: number): Promise<string> {
    return (await this.#file?.tagOf(number)) ?? ''
  }

  async #fetch({ hash, stores, bytes }: StoredObject): Promise<Uint8Array> {
    if (hash === '') return new Uint8Array(bytes)
    return this.#dependencies.reader.get(this.#volume, { hash, stores: [...stores.keys()] }, this.#ending)
  }

  /** Marks a chunk for a new upload, and loads its stored writes, which the stores may not keep for long. */
  async #change(number: number): Promise<BufferedChunk> {
    const stored = this.#dirty.chunks.get(number)?.stored
    let underlay = this.#buffered.get(number)?.underlay
    if (stored) underlay ??= { bytes: await this.#fetch(stored.object), baseTag: stored.partial?.baseTag ?? '' }
    const buffered = { underlay }
    this.#unregistered.delete(number)
    this.#buffered.set(number, buffered)
    return buffered
  }

  /** Abandons the draft. Its objects may be garbage-collected soon, so they have to be uploaded again. */
  #abandonDraft(): void {
    this.#draft = undefined
    this.#sentMs = -Infinity
    for (const number of this.#dirty.chunks.keys()) if (!this.#buffered.has(number)) this.#unregistered.add(number)
  }

  async #flushIfFull(): Promise<void> {
    if (this.#buffered.size < BUFFERED_COUNT_MAX && this.#dirty.heldBytes < HELD_BYTES_MAX) return
    await this.#reuploadStale()
    await this.#uploadBuffered()
    await this.#register(0)
    this.#sentMs = Infinity
  }

  /** Uploads objects again if they have been unregistered for too long. */
  async #reuploadStale(): Promise<void> {
    if (this.#dependencies.host.runtime.nowMs - this.#sentMs < UNREGISTERED_MS_MAX) return
    for (const buffered of this.#buffered.values()) buffered.sending = undefined
    const old = [...this.#unregistered]
    this.#unregistered.clear()
    this.#sentMs = Infinity
    try {
      for (; old.length > 0; old.pop()) {
        await this.#change(old.at(-1)!)
        await this.#flushIfFull()
      }
    } catch (thrown) {
      for (const number of old) if (!this.#buffered.has(number)) this.#unregistered.add(number)
      this.#sentMs = -Infinity
      throw thrown
    }
  }

  /** Uploads all buffered chunks and waits for their write quorum. */
  async #uploadBuffered(): Promise<void> {
    const chunks = [...this.#buffered]
    try {
      const uploads: Promise<ObjectUpload>[] = []
      for (const [number, buffered] of chunks) {
        const length = Math.min(OBJECT_BYTES_MAX, this.#sizeBytes - number * OBJECT_BYTES_MAX)
        uploads.push(buffered.sending ?? this.#send(await this.#contentOf(number, 0, length)))
      }
      const sent = await this.#dependencies.writer.settle(await Promise.all(uploads))
      for (const [at, [number, { underlay }]] of chunks.entries())
        this.#dirty.flushed(this.#dirty.chunks.get(number)!, sent[at]!, underlay?.baseTag ?? '')
    } catch (thrown) {
      for (const [, buffered] of chunks) buffered.sending = undefined
      throw thrown
    } finally {
      this.#offers = undefined
    }
    for (const [number] of chunks) this.#unregistered.add(number)
    this.#buffered.clear()
  }

  #send(bytes: Uint8Array): Promise<ObjectUpload> {
    const { stores, writer, host } = this.#dependencies
    this.#sentMs = Math.min(this.#sentMs, host.runtime.nowMs)
    // Chunks that are registered together use the same candidates, because a command can only list a limited number of
    // stores.
    this.#offers ??= this.#volume.known().then(({ where }) => stores.matching(where).offers())
    const sending = this.#offers.then(async (offers) => {
      const sent = await writer.begin(this.#volume, bytes, { path: this.#path, offers, signal: this.#ending })
      sent.enough.catch(() => {})
      return sent
    })
    // A failure is reported when the upload is awaited.
    sending.catch(() => {})
    return sending
  }

  /** Registers all but `leftCount` uploaded chunks in the draft, which protects them from garbage collection. */
  async #register(leftCount: number): Promise<void> {
    while (this.#unregistered.size > leftCount) {
      const named = [...this.#unregistered].slice(0, REGISTERED_COUNT_MAX)
      const draft = this.#draft !== undefined && { map: this.#draft }
      try {
        this.#draft = (await this.#volume.execute('staged', { type: 'draft', ...draft, ...this.#placed(named) })).map
      } catch (thrown) {
        // The draft has expired, or a commit whose reply was lost has used it up.
        if (asRoostError(thrown).code === 'ESTALE') this.#abandonDraft()
        throw thrown
      }
      for (const number of named) this.#unregistered.delete(number)
    }
  }

  #placed(numbers: readonly number[]) {
    return { pieces: numbers, ...attestedOf(numbers.map((number) => this.#dirty.chunks.get(number)!.stored!.object)) }
  }

  async #commit(): Promise<Entry> {
    if (this.#file && this.#dirty.isEmpty) return this.#file.entry
    for (let triesCount = 1; ; triesCount++) {
      const { version, sizeBytes } = this.#file?.entry ?? { version: 0, sizeBytes: 0 }
      try {
        await this.#reuploadStale()
        if (!this.#isRebased) await this.#rebase()
        await this.#uploadBuffered()
        await this.#register(REGISTERED_COUNT_MAX)
        const { entry } = await this.#volume.execute('entry', {
          type: 'amend',
          place: this.#place,
          ...(this.#mode !== undefined && { mode: this.#mode }),
          keptBytes: Math.min(sizeBytes, this.#dirty.keptBytes),
          sizeBytes: this.#sizeBytes,
          ...(this.#draft !== undefined && { map: this.#draft }),
          ...this.#placed([...this.#unregistered]),
          ifVersion: version,
          ...(this.#locked.length > 0 && { handle: this.#number }),
        })
        if (!this.#isOfPath) this.#place = { at: entry.inode, path: '' }
        this.#reset()
        return entry
      } catch (thrown) {
        if (this.#isStrict || asRoostError(thrown).code !== 'ESTALE' || triesCount === TRIES_COUNT_MAX) throw thrown
        await this.#reopen()
        this.#isRebased = false
        // The file is unchanged, so `ESTALE` means that the draft has expired.
        if (this.#file?.entry.version === version) this.#abandonDraft()
      }
    }
  }

  /** Resets the handle to having no uncommitted changes. */
  #reset(): void {
    this.#dirty = new DirtyData()
    this.#buffered.clear()
    this.#unregistered.clear()
    this.#isRebased = true
    this.#draft = undefined
    this.#sentMs = Infinity
    this.#isStale = true
  }

  /**
   * Reloads the partly written chunks whose base contents another writer has changed, so that they are filled again.
   */
  async #rebase(): Promise<void> {
    for (const [number, { stored }] of this.#dirty.chunks) {
      if (!stored?.partial || stored.partial.baseTag === (await this.#tagOf(number))) continue
      await this.#change(number)
      await this.#flushIfFull()
    }
    this.#isRebased = true
  }

  async #unlock({ from, until }: { readonly from: number; readonly until: number }): Promise<void> {
    const { at: inode } = this.#place
    await this.#volume.execute('done', { type: 'unlock', inode: inode!, handle: this.#number, from, until })
    this.#locked = unlocked(this.#locked, { from, until })
  }

  /** Renews the locks until they are released or lost. After a loss, the catalog rejects this handle's writes. */
  async #renewLocks(): Promise<void> {
    const { sleep } = this.#dependencies.host
    const renewal = { type: 'renew-locks', inode: this.#place.at!, handle: this.#number } as const
    this.#isRenewing = true
    while (this.#isRenewing) {
      await sleep(RENEW_MS).catch(() => (this.#isRenewing = false))
      if (this.#locked.length === 0) this.#isRenewing = false
      if (!this.#isRenewing) return
      await this.#volume.execute('done', renewal).catch((thrown: unknown) => {
        if (asRoostError(thrown).code === 'ENOLCK') this.#isRenewing = false
      })
    }
  }
}

/** Opens a file. Returns undefined if it does not exist and `mode` allows creating it. */
export async function openOrNone(
  reader: FileReader,
  volume: VolumeSession,
  place: Place,
  mode: number | undefined,
): Promise<OpenFile | undefined> {
  try {
    return await reader.openAt(volume, place)
  } catch (thrown) {
    if (mode !== undefined && asRoostError(thrown).code === 'ENOENT') return undefined
    throw thrown
  }
}
