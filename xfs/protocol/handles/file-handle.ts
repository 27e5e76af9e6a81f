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
  Ending,
  attestedOf,
  type DataHost,
  type FileReader,
  type FileWriter,
  type Kept,
  type OpenFile,
  type Sent,
  type Stores,
  type UsedVolume,
} from '../data/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import type { StoreOffer } from '../placement.ts'
import { ChangedPiece } from './dirty-chunk.ts'
import { lockFile, RENEW_MS, type LockOptions, type LockRange } from './file-locks.ts'
import { SeenPieces } from './chunk-cache.ts'

/** The number of dirty chunks (1 MiB each) that a handle buffers before it uploads them ahead of the commit. */
const BUFFERED_COUNT_MAX = 16
/** Chunks registered per command. Their stores fit in one message even with the maximum number of replicas. */
const NAMED_COUNT_MAX = BLOCK_STORES_COUNT_MAX / COPIES_COUNT_MAX
/**
 * Objects that are still unregistered after this time are uploaded again, since stores only keep them for a few hours.
 */
const UNNAMED_MS_MAX = 3_600_000
/** The maximum number of uncommitted chunks (64 GiB). Writing more triggers an implicit `sync`. */
const CHANGED_COUNT_MAX = 65_536
/** The maximum number of commit attempts when other writers keep changing the file. */
const TRIES_COUNT_MAX = 100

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
  readonly #volume: UsedVolume
  readonly #isStrict: boolean
  readonly #isOfPath: boolean
  readonly #isWriteThrough: boolean
  /** The path by which the file was opened. */
  readonly #path: string
  readonly #ending: Ending
  readonly #mutex = new KeyedMutex()
  readonly #mode: number | undefined
  readonly #number: number
  /** Refers to the file by inode once it has one, and by path until then. */
  #place: Place
  #file: OpenFile | undefined
  #seen: SeenPieces | undefined
  /** Whether the file must be reopened before its next use, as after a sync. */
  #isOld = false
  /** Whether the unwritten parts of the dirty chunks match the file's current version. */
  #isFitted = true
  /** How much of the base contents survives truncation. `#reachBytes` is the size implied by writes and truncation. */
  #keptBytes = Infinity
  #reachBytes = 0
  readonly #changed = new Map<number, ChangedPiece>()
  /** The dirty chunks that are in memory. The next set has those that are uploaded but not yet registered. */
  readonly #buffered = new Set<number>()
  readonly #unnamed = new Set<number>()
  #draft: number | undefined
  #offers: Promise<readonly StoreOffer[]> | undefined
  /** When the oldest unregistered object was uploaded. */
  #sentMs = Infinity
  #locked: readonly LockedRange[] = []
  #isKeeping = false

  /** Use `FileHandles.open`. */
  constructor(
    dependencies: HandleDependencies,
    volume: UsedVolume,
    { path, file }: { readonly path: string; readonly file: OpenFile | undefined },
    options: HandleOptions,
  ) {
    this.#dependencies = dependencies
    this.#volume = volume
    this.#isStrict = options.isStrict ?? false
    this.#isOfPath = options.isOfPath ?? false
    this.#isWriteThrough = options.isWriteThrough ?? false
    this.#path = path
    this.#ending = new Ending(options.signal)
    this.#mode = options.mode
    this.#number = dependencies.host.runtime.rng.below(2 ** 32)
    this.#place = { path }
    this.#see(file)
  }

  /** Returns the file's size, including uncommitted writes. */
  sizeBytes(): Promise<number> {
    return this.#do(async () => this.#sizeBytes)
  }

  /** Reads up to `length` bytes. Returns fewer at the end of the file, and none past it. */
  read(offset: number, length: number): Promise<Uint8Array> {
    return this.#do(async () => {
      const bytes = new Uint8Array(Math.max(0, Math.min(length, this.#sizeBytes - offset)))
      for (const { number, at, from, until } of partsOf(offset, bytes.length))
        bytes.set((await this.#contentOf(number)).subarray(at, at + until - from), from)
      return bytes
    })
  }

  write(offset: number, bytes: Uint8Array): Promise<void> {
    return this.#alter(async () => {
      for (const { number, at, from, until } of partsOf(offset, bytes.length)) {
        const piece = await this.#change(number)
        piece.write(at, bytes.subarray(from, until))
        this.#reachBytes = Math.max(this.#reachBytes, offset + until)
        if (piece.isCrowded) {
          await this.#fill(number, piece)
          piece.simplify()
        }
        // Upload a full chunk while the next ones are being written.
        if (piece.isComplete) piece.sending = this.#send(piece.bytes!)
        await this.#makeRoom()
      }
      if (this.#changed.size >= CHANGED_COUNT_MAX) await this.#commit()
    })
  }

  /** Sets the file's size, padding with zeros if it grows. */
  truncate(sizeBytes: number): Promise<void> {
    return this.#alter(async () => {
      const last = Math.floor(sizeBytes / OBJECT_BYTES_MAX)
      const lastBytes = sizeBytes % OBJECT_BYTES_MAX
      for (const number of [...this.#changed.keys()])
        if (number > last || (number === last && lastBytes === 0)) this.#forget(number)
      if (this.#changed.has(last)) (await this.#change(last)).cut(lastBytes)
      this.#keptBytes = Math.min(this.#keptBytes, sizeBytes)
      this.#reachBytes = sizeBytes
    })
  }

  /**
   * Commits all writes and returns the file's new metadata. The data is then durable and visible to new readers. Throws
   * `ESTALE` if the file was removed or `ENOLCK` if a lock was lost, and leaves the file unchanged in both cases.
   */
  sync(): Promise<Entry> {
    return this.#do(() => this.#commit())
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
    if (this.#locked.length > 0) await this.#do(() => this.#unlock({ from: 0, until: LOCK_END })).catch(() => {})
    this.#locked = []
    this.#ending.abort()
    this.#changed.clear()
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
    if (!this.#isKeeping) void this.#keepLocks()
    if (this.#changed.size === 0) this.#isOld = true
  }

  /** Commits all writes and then unlocks a byte range. */
  unlock({ from, until = LOCK_END }: LockRange): Promise<void> {
    return this.#do(async () => {
      await this.#commit()
      await this.#unlock({ from, until })
    })
  }

  #do<Result>(act: () => Promise<Result>): Promise<Result> {
    return this.#mutex.run('', async () => {
      if (this.#ending.aborted) throw posixError('EINVAL', this.#path, 'the file handle is closed')
      if (this.#isOld || this.#isWriteThrough) await this.#lookAgain()
      return act()
    })
  }

  /**
   * Runs a modification. In write-through mode a failed one is discarded, so that the next write does not commit it.
   */
  #alter(act: () => Promise<void>): Promise<void> {
    if (!this.#isWriteThrough) return this.#do(act)
    return this.#do(async () => {
      try {
        await act()
        await this.#commit()
      } finally {
        this.#begin()
      }
    })
  }

  async #lookAgain(): Promise<void> {
    this.#see(await openOrNone(this.#dependencies.reader, this.#volume, this.#place, this.#mode))
    this.#isOld = false
  }

  #see(file: OpenFile | undefined): void {
    this.#file = file
    this.#seen = file && new SeenPieces(file, this.#ending)
    if (file && !this.#isOfPath) this.#place = { at: file.entry.inode, path: '' }
  }

  get #sizeBytes(): number {
    return Math.max(Math.min(this.#file?.entry.sizeBytes ?? 0, this.#keptBytes), this.#reachBytes)
  }

  /** Returns a chunk's current data. If the result is shorter than a chunk, the rest is zeros. */
  async #contentOf(number: number): Promise<Uint8Array> {
    const piece = this.#changed.get(number)
    if (!piece) return this.#baseOf(number)
    if (piece.kept) return this.#fetch(piece.kept)
    if (!piece.isFilled) await this.#fill(number, piece)
    return piece.bytes!
  }

  /** Returns a chunk's base contents, as far as they survive truncation. */
  async #baseOf(number: number): Promise<Uint8Array> {
    const bytes = (await this.#seen?.get(number)) ?? new Uint8Array(0)
    return bytes.subarray(0, Math.max(0, this.#keptBytes - number * OBJECT_BYTES_MAX))
  }

  /** Returns the tag of a chunk's base contents. */
  async #tagOf(number: number): Promise<string> {
    return (await this.#file?.tagOf(number)) ?? ''
  }

  async #fetch({ hash, stores, bytes }: Kept): Promise<Uint8Array> {
    if (hash === '') return new Uint8Array(bytes)
    return this.#dependencies.reader.get(this.#volume, { hash, stores: [...stores.keys()] }, this.#ending)
  }

  async #fill(number: number, piece: ChangedPiece): Promise<void> {
    piece.fill(await this.#baseOf(number), await this.#tagOf(number))
  }

  /** Returns a writable chunk, loading it into memory if necessary. */
  async #change(number: number): Promise<ChangedPiece> {
    const piece = this.#changed.get(number) ?? new ChangedPiece()
    if (piece.kept) piece.load(await this.#fetch(piece.kept), { isSame: true })
    this.#changed.set(number, piece)
    this.#unnamed.delete(number)
    this.#buffered.add(number)
    return piece
  }

  #forget(number: number): void {
    // A chunk cannot be removed from a draft, so start a new draft.
    const isNamed = !this.#buffered.delete(number) && !this.#unnamed.delete(number)
    this.#changed.delete(number)
    if (isNamed) this.#leaveDraft()
  }

  /** Abandons the draft. Its objects may be garbage-collected soon, so they have to be uploaded again. */
  #leaveDraft(): void {
    this.#draft = undefined
    this.#sentMs = -Infinity
    for (const number of this.#changed.keys()) if (!this.#buffered.has(number)) this.#unnamed.add(number)
  }

  async #makeRoom(): Promise<void> {
    if (this.#buffered.size < BUFFERED_COUNT_MAX) return
    await this.#renew()
    await this.#settle()
    await this.#name(0)
    this.#sentMs = Infinity
  }

  /** Uploads objects again if they have been unregistered for too long. */
  async #renew(): Promise<void> {
    if (this.#dependencies.host.runtime.nowMs - this.#sentMs < UNNAMED_MS_MAX) return
    for (const number of this.#buffered) this.#changed.get(number)!.retake()
    const old = [...this.#unnamed]
    this.#unnamed.clear()
    this.#sentMs = Infinity
    try {
      for (; old.length > 0; old.pop()) {
        await this.#change(old.at(-1)!)
        await this.#makeRoom()
      }
    } catch (thrown) {
      for (const number of old) if (!this.#buffered.has(number)) this.#unnamed.add(number)
      this.#sentMs = -Infinity
      throw thrown
    }
  }

  /** Uploads all buffered chunks and waits for their write quorum. */
  async #settle(): Promise<void> {
    const numbers = [...this.#buffered]
    const pieces = numbers.map((number) => this.#changed.get(number)!)
    try {
      for (const [at, piece] of pieces.entries()) {
        if (!piece.isFilled) await this.#fill(numbers[at]!, piece)
        const lengthMax = this.#sizeBytes - numbers[at]! * OBJECT_BYTES_MAX
        piece.sending ??= this.#send(piece.bytes!.subarray(0, lengthMax))
      }
      const sent = await this.#dependencies.writer.settle(await Promise.all(pieces.map(({ sending }) => sending!)))
      for (const [at, piece] of pieces.entries()) piece.keep(sent[at]!)
    } catch (thrown) {
      for (const piece of pieces) piece.retake()
      throw thrown
    } finally {
      this.#offers = undefined
    }
    for (const number of numbers) this.#unnamed.add(number)
    this.#buffered.clear()
  }

  #send(bytes: Uint8Array): Promise<Sent> {
    const { stores, writer, host } = this.#dependencies
    this.#sentMs = Math.min(this.#sentMs, host.runtime.nowMs)
    // Chunks that are registered together use the same candidates, because a command can only list a limited number of
    // stores.
    this.#offers ??= stores.offers()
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
  async #name(leftCount: number): Promise<void> {
    while (this.#unnamed.size > leftCount) {
      const named = [...this.#unnamed].slice(0, NAMED_COUNT_MAX)
      const draft = this.#draft !== undefined && { map: this.#draft }
      this.#draft = (await this.#volume.tell('staged', { type: 'draft', ...draft, ...this.#placed(named) })).map
      for (const number of named) this.#unnamed.delete(number)
    }
  }

  #placed(numbers: readonly number[]) {
    return { pieces: numbers, ...attestedOf(numbers.map((number) => this.#changed.get(number)!.kept!)) }
  }

  async #commit(): Promise<Entry> {
    if (this.#file && this.#changed.size === 0 && this.#keptBytes === Infinity) return this.#file.entry
    for (let triesCount = 1; ; triesCount++) {
      await this.#renew()
      if (!this.#isFitted) await this.#fit()
      await this.#settle()
      await this.#name(NAMED_COUNT_MAX)
      const { version, sizeBytes } = this.#file?.entry ?? { version: 0, sizeBytes: 0 }
      try {
        const { entry } = await this.#volume.tell('entry', {
          type: 'amend',
          place: this.#place,
          ...(this.#mode !== undefined && { mode: this.#mode }),
          keptBytes: Math.min(sizeBytes, this.#keptBytes),
          sizeBytes: this.#sizeBytes,
          ...(this.#draft !== undefined && { map: this.#draft }),
          ...this.#placed([...this.#unnamed]),
          ifVersion: version,
          ...(this.#locked.length > 0 && { handle: this.#number }),
        })
        if (!this.#isOfPath) this.#place = { at: entry.inode, path: '' }
        this.#begin()
        return entry
      } catch (thrown) {
        if (this.#isStrict || asRoostError(thrown).code !== 'ESTALE' || triesCount === TRIES_COUNT_MAX) throw thrown
        await this.#lookAgain()
        this.#isFitted = false
        // The file is unchanged, so `ESTALE` means that the draft has expired.
        if (this.#file?.entry.version === version) this.#leaveDraft()
      }
    }
  }

  /** Resets the handle to having no uncommitted changes. */
  #begin(): void {
    this.#changed.clear()
    this.#buffered.clear()
    this.#unnamed.clear()
    this.#isFitted = true
    this.#draft = undefined
    this.#sentMs = Infinity
    this.#keptBytes = Infinity
    this.#reachBytes = 0
    this.#isOld = true
  }

  /**
   * Reloads the partly written chunks whose base contents another writer has changed, so that they are filled again.
   */
  async #fit(): Promise<void> {
    for (const [number, piece] of [...this.#changed]) {
      if (!piece.kept || piece.isComplete || piece.tag === (await this.#tagOf(number))) continue
      piece.load(await this.#fetch(piece.kept), { isSame: false })
      this.#unnamed.delete(number)
      this.#buffered.add(number)
      await this.#makeRoom()
    }
    this.#isFitted = true
  }

  async #unlock({ from, until }: { readonly from: number; readonly until: number }): Promise<void> {
    const { at: inode } = this.#place
    await this.#volume.tell('done', { type: 'unlock', inode: inode!, handle: this.#number, from, until })
    this.#locked = unlocked(this.#locked, { from, until })
  }

  /** Renews the locks until they are released or lost. After a loss, the catalog rejects this handle's writes. */
  async #keepLocks(): Promise<void> {
    const { sleep } = this.#dependencies.host
    const renewal = { type: 'renew-locks', inode: this.#place.at!, handle: this.#number } as const
    this.#isKeeping = true
    while (this.#isKeeping) {
      await sleep(RENEW_MS).catch(() => (this.#isKeeping = false))
      if (this.#locked.length === 0) this.#isKeeping = false
      if (!this.#isKeeping) return
      await this.#volume.tell('done', renewal).catch((thrown: unknown) => {
        if (asRoostError(thrown).code === 'ENOLCK') this.#isKeeping = false
      })
    }
  }
}

/** Opens a file. Returns undefined if it does not exist and `mode` allows creating it. */
export async function openOrNone(
  reader: FileReader,
  volume: UsedVolume,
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

interface Part {
  readonly number: number
  /** The offset within the chunk. */
  readonly at: number
  /** The offset within the caller's buffer. */
  readonly from: number
  readonly until: number
}

/** Splits a byte range at chunk boundaries. */
function* partsOf(offset: number, length: number): Generator<Part, void> {
  for (let from = 0; from < length;) {
    const number = Math.floor((offset + from) / OBJECT_BYTES_MAX)
    const at = offset + from - number * OBJECT_BYTES_MAX
    const until = Math.min(length, from + OBJECT_BYTES_MAX - at)
    yield { number, at, from, until }
    from = until
  }
}
