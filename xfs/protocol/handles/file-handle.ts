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
import { ChangedPiece } from './changed-piece.ts'
import { lockFile, RENEW_MS, type LockOptions, type LockRange } from './file-locks.ts'
import { SeenPieces } from './seen-pieces.ts'

/** Changed pieces that a handle has in memory, in MiB: then they go to their stores, before the file has them. */
const BUFFERED_COUNT_MAX = 16
/** Pieces that one command names: their stores fit into it, however many copies there are. */
const NAMED_COUNT_MAX = BLOCK_STORES_COUNT_MAX / COPIES_COUNT_MAX
/** How long objects may lie on their stores before the catalog hears of them: then they are put once more, since stores keep them for some hours only. */
const UNNAMED_MS_MAX = 3_600_000
/** Pieces that can change at once, 64 GiB: whoever writes more without a `sync` gets one. */
const CHANGED_COUNT_MAX = 65_536
/** How often it is tried to change a file that others change all the time. */
const TRIES_COUNT_MAX = 100

export interface HandleDependencies {
  readonly host: Pick<DataHost, 'runtime' | 'sleep'>
  readonly reader: FileReader
  readonly writer: FileWriter
  readonly stores: Stores
}

export interface HandleOptions {
  /** Of a file that is made where there is none, with the first `sync`. */
  readonly mode?: number | undefined
  /** What others have written since the file was opened is not written over: `sync` fails with `ESTALE`. */
  readonly isStrict?: boolean
  /** What is written goes to the file that has this path by then, and not to the one that was opened. */
  readonly isOfPath?: boolean
  /** Each write is synced, and each read sees the file as it is. */
  readonly isWriteThrough?: boolean
  /** Ends the handle. */
  readonly signal: AbortSignalLike
}

/**
 * A file that is open for reading and writing at any offset. It is read as it was when it was opened, with what was written here; others see that after `sync` or `close`, all of it at
 * once. What they have written meanwhile stays, but for the same bytes. After a `sync` the file is seen as it is then.
 *
 * What is done with one handle is done in the order in which it was asked for.
 */
export class FileHandle {
  readonly #dependencies: HandleDependencies
  readonly #volume: UsedVolume
  readonly #isStrict: boolean
  readonly #isOfPath: boolean
  readonly #isWriteThrough: boolean
  /** By which it was opened. */
  readonly #path: string
  readonly #ending: Ending
  readonly #mutex = new KeyedMutex()
  readonly #mode: number | undefined
  readonly #number: number
  /** Its inode, as soon as it has one. */
  #place: Place
  #file: OpenFile | undefined
  #seen: SeenPieces | undefined
  /** Since the last sync the file is another one, which is looked at when it is wanted. */
  #isOld = false
  /** Whether what lies beside that which was written here is what the file has there now. */
  #isFitted = true
  /** So much of what the file had is still there, and so far it reaches since. */
  #keptBytes = Infinity
  #reachBytes = 0
  readonly #changed = new Map<number, ChangedPiece>()
  /** Of these those in memory, and those on stores that the catalog has not heard of. */
  readonly #buffered = new Set<number>()
  readonly #unnamed = new Set<number>()
  #draft: number | undefined
  #offers: Promise<readonly StoreOffer[]> | undefined
  /** When the first object was put that the catalog has not heard of. */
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

  /** With what was written here. */
  sizeBytes(): Promise<number> {
    return this.#do(async () => this.#sizeBytes)
  }

  /** Fewer bytes at the end of the file, none behind it. */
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
        // On its way while the next ones are written.
        if (piece.isComplete) piece.sending = this.#send(piece.bytes!)
        await this.#makeRoom()
      }
      if (this.#changed.size >= CHANGED_COUNT_MAX) await this.#commit()
    })
  }

  /** Shorter, or longer with zeros at its end. */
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
   * Resolves once all that was written is on the disks of as many stores as the volume wants, and whoever opens the file reads it; gives what it is then. `ESTALE` where
   * the file was removed, `ENOLCK` where a lock was lost: then nothing has changed.
   */
  sync(): Promise<Entry> {
    return this.#do(() => this.#commit())
  }

  /** The same, and then the handle is no more, nor are its locks, whether that has failed or not. */
  async close(): Promise<Entry> {
    try {
      return await this.sync()
    } finally {
      await this.discard()
    }
  }

  /** Ends it without what was not synced. */
  async discard(): Promise<void> {
    if (this.#locked.length > 0) await this.#do(() => this.#unlock({ from: 0, until: LOCK_END })).catch(() => {})
    this.#locked = []
    this.#ending.abort()
    this.#changed.clear()
  }

  /**
   * Locks a part of the file, which is then seen as it is, unless it was changed here. Where the lock is lost, since this node was not heard of for `LOCK_MS`, nothing that was
   * written under it comes into the file.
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

  /** Once others can see what was written. */
  unlock({ from, until = LOCK_END }: LockRange): Promise<void> {
    return this.#do(async () => {
      await this.#commit()
      await this.#unlock({ from, until })
    })
  }

  #do<Result>(act: () => Promise<Result>): Promise<Result> {
    return this.#mutex.run('', async () => {
      if (this.#ending.aborted) throw posixError('EINVAL', 'this handle', 'it is closed')
      if (this.#isOld || this.#isWriteThrough) await this.#lookAgain()
      return act()
    })
  }

  /** Where each write is synced, one that has failed is over: it must not come into the file with the next. */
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

  /** Zeros follow where it is shorter than a piece. */
  async #contentOf(number: number): Promise<Uint8Array> {
    const piece = this.#changed.get(number)
    if (!piece) return this.#baseOf(number)
    if (piece.kept) return this.#fetch(piece.kept)
    if (!piece.isFilled) await this.#fill(number, piece)
    return piece.bytes!
  }

  /** What the file had there, as far as it is still there. */
  async #baseOf(number: number): Promise<Uint8Array> {
    const bytes = (await this.#seen?.get(number)) ?? new Uint8Array(0)
    return bytes.subarray(0, Math.max(0, this.#keptBytes - number * OBJECT_BYTES_MAX))
  }

  /** Of what the file has there. */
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

  /** A piece that can be written to. */
  async #change(number: number): Promise<ChangedPiece> {
    const piece = this.#changed.get(number) ?? new ChangedPiece()
    if (piece.kept) piece.load(await this.#fetch(piece.kept), { isSame: true })
    this.#changed.set(number, piece)
    this.#unnamed.delete(number)
    this.#buffered.add(number)
    return piece
  }

  #forget(number: number): void {
    // A draft cannot be told that a piece is none any more: another one begins.
    const isNamed = !this.#buffered.delete(number) && !this.#unnamed.delete(number)
    this.#changed.delete(number)
    if (isNamed) this.#leaveDraft()
  }

  /** What it had may be gone soon. */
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

  /** Puts once more what the catalog has not heard of for too long. */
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

  /** Has all that is in memory kept by stores. */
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
    // The same for all that are named together: a command may name only so many.
    this.#offers ??= stores.offers()
    const sending = this.#offers.then(async (offers) => {
      const sent = await writer.begin(this.#volume, bytes, { path: this.#path, offers, signal: this.#ending })
      sent.enough.catch(() => {})
      return sent
    })
    // Whoever waits for it hears of its failure.
    sending.catch(() => {})
    return sending
  }

  /** Tells the catalog of pieces that are to be the file's, but for so many: stores keep for some hours only what it has not heard of. */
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
        // It has not changed: then the draft was given up.
        if (this.#file?.entry.version === version) this.#leaveDraft()
      }
    }
  }

  /** All is as it is in the file. */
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

  /** Others have changed the file, and so perhaps what lies beside that which was written here. */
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

  /** Until there are none, or they are lost: then whatever is written under them is refused. */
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

/** Undefined where there is none, and it is to be made with this mode. */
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
  /** Where it begins in the piece. */
  readonly at: number
  /** Where it lies in what is read or written. */
  readonly from: number
  readonly until: number
}

/** What so many bytes from an offset on are of each piece. */
function* partsOf(offset: number, length: number): Generator<Part, void> {
  for (let from = 0; from < length;) {
    const number = Math.floor((offset + from) / OBJECT_BYTES_MAX)
    const at = offset + from - number * OBJECT_BYTES_MAX
    const until = Math.min(length, from + OBJECT_BYTES_MAX - at)
    yield { number, at, from, until }
    from = until
  }
}
