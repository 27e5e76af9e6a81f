import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { asRoostError, backoffMs } from '../../../overlay/index.ts'
import {
  OBJECT_BYTES_MAX,
  UNREGISTERED_MS_MAX,
  type Metadata,
  type Stat,
  type StoredObject,
} from '../../protocol/index.ts'
import { errnoOf, FuseError, TRANSFER_BYTES_MAX, type Attributes, type KernelCache } from '../fuse/index.ts'
import type { RecoveredFile } from '../journal/index.ts'
import { isUnreadable, writable, type Inode, type Patience, type View } from '../session/index.ts'
import { amend } from './amend.ts'
import { isSharedMemory } from './database-files.ts'
import { MappedPages } from './mapped-pages.ts'
import { SavedContents, type Piece } from './saved-contents.ts'
import { UnsavedData, type UploadContext } from './unsaved-data.ts'

const FILE_BYTES_MAX = 2 ** 50
/** How long a file's map is used. Repair moves chunks to other stores without changing the version. */
const MAP_MS = 30_000
/** The limit on attempts to save a file that other writers keep changing, and on the random delay between them. */
const TRIES_COUNT_MAX = 1_000
const CONTENDED_MS_MAX = 200
/** The delays between attempts to read a chunk. Time beyond `attemptMsMax` is due to an outage, and does not count. */
const UNREADABLE = { delayMs: 50, delayMsMax: 1_000, attemptMsMax: 10_000 } as const
/** The kernel splits a long `write` into parts of at least `bytesMin`. The next part is expected for `waitMs`. */
const SPLIT = { bytesMin: TRANSFER_BYTES_MAX - 65_536, waitMs: 10_000 } as const
/** How long a saved write shows that there is space for the following ones. */
const PROBE_MS = 5_000
/** How long a file that may be mapped keeps outdated pages. Each version since then is kept for merging them. */
const OUTDATED_MS = 5_000

/** What the open files of a mount share. */
export interface FileContext extends UploadContext {
  readonly kernel: KernelCache
  /** Waits until there is memory for another write to a file. */
  makeRoom(file: OpenFile): Promise<void>
}

export type Identity = Pick<Attributes, 'node' | 'number'>

interface Change {
  readonly isAppend: boolean
  readonly writtenBytes: number
  sizeAfter(sizeBytes: number): number
  apply(unsaved: UnsavedData): void
}

/** A file that is open or has unsaved changes. All its descriptors on this mount share one instance. */
export class OpenFile implements Identity {
  readonly node: number
  readonly number: number
  /** The cache's inode, or a copy of it once the file has been replaced. */
  inode: Inode
  isReplaced = false
  /** The handles under which this mount has locked the file. A save fails if the first has expired. */
  readonly lockHandles = new Set<number>()
  /** Why changes were last refused. `isOwed` means that a writer has yet to get the error. */
  failure: { readonly thrown: unknown; isOwed: boolean } | undefined
  usersCount = 0
  writersCount = 0
  /** The descriptions that allow a shared writable mapping, and whether one has been written back. */
  mappableCount = 0
  wasMapped = false
  /** Whether a program that can also read the file has written it under a lock on a directory. */
  isUnderDirectoryLock = false
  /** The descriptions whose offsets refer to the contents: all except those that can only append. */
  positionedCount = 0
  /** When the oldest unsaved change was made. */
  dirtySinceMs: number | undefined
  /** Until when a save could split one `write`, and so let another writer's append into the middle of it. */
  appendingUntilMs = 0
  readonly #context: FileContext
  /** The last name that the file is known to have had. */
  readonly #openedAs: Inode['name']
  readonly #pages: MappedPages
  #isExpiringPages = false
  #refusedPages: RecoveredFile | undefined
  #unsaved: UnsavedData
  #metadata: Metadata = {}
  #changedMs = 0
  #growthBytes = 0
  #probedMs = -Infinity
  /** How much more may be written within the room that `#requireRoom` has found. */
  #roomBytes = 0
  #saved: SavedContents | undefined
  #saving: Promise<void> | undefined
  /** The changes that have arrived from the kernel and are not answered yet. */
  readonly #changing = new Set<Promise<void>>()

  constructor(context: FileContext, inode: Inode, { node, number }: Identity) {
    this.#context = context
    this.inode = inode
    this.#openedAs = inode.name
    this.#pages = new MappedPages(context.chunks)
    this.node = node
    this.number = number
    this.#unsaved = this.#newUnsaved()
  }

  /** The file's attributes, including unsaved changes. */
  get stat(): Stat {
    const { stat } = this.inode
    if (this.dirtySinceMs === undefined) return stat
    return { ...withMetadata(stat, this.#metadata, this.#changedMs), sizeBytes: this.#sizeBytes }
  }

  /** The file's path in the mount, for messages. */
  get path(): string {
    return this.#context.session.cache.pathOf({ ...this.inode, name: this.inode.name ?? this.#openedAs })
  }

  /** Whether every change has been saved, or else kept and reported. */
  get isSettled(): boolean {
    return this.dirtySinceMs === undefined && !this.#saving
  }

  get heldBytes(): number {
    return this.#unsaved.dirty.heldBytes
  }

  get dirtyChunksCount(): number {
    return this.#unsaved.dirty.chunks.size
  }

  /** Keeps the map from the reply to an `open`. */
  opened(view: View): void {
    if (view.stat?.generation !== this.inode.stat.generation) return
    this.#saved = new SavedContents(this.#context.session.link, view)
    this.#pages.noteVersion(this.#saved, this.mappableCount > 0)
  }

  /** Stays with the contents that are about to be replaced. Returns false if no program depends on them. */
  keepContents(): boolean {
    if (this.positionedCount === 0 || this.#unsaved.dirty.keptBytes === 0) {
      this.#saved = undefined
      return false
    }
    this.isReplaced = true
    this.inode = { ...this.inode }
    if (this.#saved && this.inode.stat.sizeBytes > 0) this.#showVersion(this.#saved)
    return true
  }

  read(offset: number, length: number, isDirect: boolean): Promise<Uint8Array[]> {
    return this.#retryUnreadable(async () => {
      for (;;) {
        while (this.#saving) await this.#waitForSave()
        const saved = await this.#savedContents()
        if (this.#saving || saved.version !== this.inode.stat.version) continue
        // The kernel pads the last page with zeros, and would show them in place of a write that it has already sent.
        if (this.#changing.size > 0 && offset + length > this.#sizeBytes) await Promise.allSettled(this.#changing)
        // Only a save decides where appended data goes.
        else if (this.#unsaved.isAppend && offset + length > saved.sizeBytes) await this.#waitForSave()
        else if (this.#pages.needsMerge(offset, length)) await this.#waitForSave()
        else {
          if (!isDirect) this.#pages.noteFilled(offset, length)
          return this.#unsaved.read(saved, offset, length)
        }
      }
    })
  }

  /** Starts fetching a chunk that is likely to be read soon. */
  prefetch(index: number): void {
    if (this.#saved) this.#unsaved.read(this.#saved, index * OBJECT_BYTES_MAX, 1).catch(() => {})
  }

  /** Takes ownership of `bytes`. */
  write(offset: number | 'end', bytes: Uint8Array, isFromMapping: boolean): Promise<void> {
    const { length } = bytes
    this.wasMapped ||= isFromMapping
    // In a sealed volume only one writer can succeed, and an early save would seal the file.
    const isAppend = offset === 'end' && this.#context.session.consistency !== 'sealed'
    return this.#change({
      isAppend,
      writtenBytes: length,
      sizeAfter: (sizeBytes) => (offset === 'end' ? sizeBytes + length : Math.max(sizeBytes, offset + length)),
      apply: (unsaved) => {
        const end = unsaved.dirty.sizeOver(unsaved.dirty.appendedAt ?? this.inode.stat.sizeBytes)
        const at = offset === 'end' ? end : offset
        unsaved.write(at, bytes, isAppend)
        if (isFromMapping) this.#pages.noteWritten(at, length)
        else if (!isAppend) this.#pages.noteFilled(at, length)
        this.appendingUntilMs = isAppend && length >= SPLIT.bytesMin ? performance.now() + SPLIT.waitMs : 0
      },
    })
  }

  truncate(sizeBytes: number): Promise<void> {
    const apply = (unsaved: UnsavedData): void => unsaved.truncate(sizeBytes)
    return this.#change({ isAppend: false, writtenBytes: 0, sizeAfter: () => sizeBytes, apply })
  }

  extend(sizeBytes: number): Promise<void> {
    const apply = ({ dirty }: UnsavedData): void => dirty.extend(sizeBytes)
    return this.#change({ isAppend: false, writtenBytes: 0, sizeAfter: (old) => Math.max(old, sizeBytes), apply })
  }

  /** Changes attributes with the next save. */
  setMetadata(metadata: Metadata): void {
    this.#metadata = { ...this.#metadata, ...metadata }
    this.#changedMs = Date.now()
    this.dirtySinceMs ??= performance.now()
  }

  /** Commits all changes, however long that takes. It never rejects: if they are refused, it keeps them and sets `failure`. */
  save(): Promise<void> {
    if (this.dirtySinceMs !== undefined)
      this.#saving ??= this.#saveAll((thrown, refused) => this.#keepRefused(thrown, refused))
    return this.#saving ?? Promise.resolve()
  }

  /** Like `save`, but first makes the kernel write back the pages of mappings, and drop all others. */
  async saveMapped(): Promise<void> {
    const droppedMs = performance.now()
    await this.#context.kernel.forgetContents(this.node)
    await this.save()
    this.#pages.forgetChanges(droppedMs)
  }

  /** Makes descriptors and mappings show the latest version. */
  async refresh(): Promise<void> {
    await this.#context.session.view(this.inode.id, { type: 'stat' })
    await this.dropOldPages()
  }

  async dropOldPages(): Promise<void> {
    const { version } = this.inode.stat
    if (this.inode.pagesVersion !== version) await this.#context.kernel.forgetContents(this.node)
    this.inode.pagesVersion = version
  }

  /** Starts replacing the kernel's pages if they have been outdated for long. */
  expirePages(): void {
    const nowMs = performance.now()
    if (this.#isExpiringPages || nowMs < Math.max(this.#pages.outdatedSinceMs + OUTDATED_MS, this.appendingUntilMs))
      return
    this.#isExpiringPages = true
    void this.saveMapped().then(() => (this.#isExpiringPages = false))
  }

  /** Journals a small new file, to be saved in the background. Returns false if it needs a `save` instead. */
  saveLater(): boolean {
    const { session, chunks } = this.#context
    const { inode } = this
    const isPossible = !this.#saving && inode.stat.sizeBytes === 0 && session.delegation.covers(inode.id)
    const bytes = isPossible ? this.#unsaved.asSmallFile() : undefined
    const upload = async (contents: Uint8Array): Promise<StoredObject> => {
      const object = await chunks.put(inode.id, contents)
      this.#pages.noteCommit(new SavedContents(session.link, {}), 0, 0, [[0, object]])
      return object
    }
    const saving = bytes && session.writeBehind.fill(inode, { bytes, metadata: this.#metadata }, () => upload(bytes))
    if (!saving) return false
    const growthBytes = this.#growthBytes
    this.#growthBytes = 0
    void saving.then(() => (session.space.growthBytes -= growthBytes))
    inode.stat = this.stat
    this.#reset(this.#metadata).release()
    return true
  }

  /** Throws if changes have been refused since `failure` had this value. */
  requireIntact(before: OpenFile['failure']): void {
    if (!this.failure || this.failure === before) return
    this.failure.isOwed = false
    throw this.failure.thrown
  }

  /** Drops the unsaved changes of a file that has been deleted. */
  async discard(): Promise<void> {
    while (this.#saving) await this.#saving
    this.#reset(this.#metadata).release()
  }

  /** Copies the unsaved writes, if there are any, to a recovered file. A save may still succeed. */
  copyUnsaved(cause: unknown): Promise<RecoveredFile | undefined> {
    return this.#copy(this.#unsaved, cause, () => {})
  }

  /** Keeps pages of a mapping that could not be written. The program has long stored them, and the kernel will not retry. */
  async keepPages(at: number, bytes: Uint8Array, cause: unknown): Promise<void> {
    const { recovery, writeBehind } = this.#context.session
    if (!this.#refusedPages) {
      this.#refusedPages = recovery.fileFor(this.path, cause, false)
      writeBehind.lose(this.path, cause, true, this.#refusedPages.path)
    }
    await recovery.keep({ file: this.#refusedPages, writes: () => [{ at, bytes }] })
  }

  get #sizeBytes(): number {
    return this.#unsaved.dirty.sizeOver(this.inode.stat.sizeBytes)
  }

  #waitForSave(): Promise<void> {
    return this.#context.session.link.wait(this.save())
  }

  #change(change: Change): Promise<void> {
    const changing: Promise<void> = this.#admit(change).finally(() => this.#changing.delete(changing))
    this.#changing.add(changing)
    return changing
  }

  /** Applies a change once nothing foreseeable can keep it from being saved, or else saves it at once. */
  async #admit(change: Change): Promise<void> {
    const { space, link, recovery } = this.#context.session
    const { failure } = this
    await this.#prepare(change)
    for (;;) {
      recovery.requireOpen()
      this.requireIntact(failure)
      this.#requireCurrent()
      const growthBytes = Math.max(0, requireSize(change.sizeAfter(this.#sizeBytes)) - this.inode.stat.sizeBytes)
      const moreBytes = growthBytes - this.#growthBytes
      const isThrough = this.#needsWriteThrough(change, moreBytes)
      const isSeparate = isThrough || change.isAppend !== this.#unsaved.isAppend
      if (this.#saving || (isSeparate && !this.#unsaved.dirty.isEmpty)) await this.#waitForSave()
      else if (!space.isReserved(moreBytes)) await link.wait(space.reserve(moreBytes))
      else {
        change.apply(this.#unsaved)
        space.noteWrite(change.writtenBytes)
        this.#setGrowth(growthBytes)
        this.setMetadata({ modifiedMs: Date.now() })
        return isThrough ? this.#writeThrough() : undefined
      }
    }
  }

  async #prepare({ isAppend, writtenBytes }: Change): Promise<void> {
    const { session } = this.#context
    if (writtenBytes === 0) return
    await this.#context.makeRoom(this)
    const isFirst = this.dirtyChunksCount === 0
    if (isFirst && !session.delegation.covers(this.inode.id)) await session.refresh()
    else void session.describe()
    if (session.consistency === 'sealed') await this.#requireRoom(writtenBytes)
    if (!isFirst || !isAppend || this.inode.stat.sizeBytes % OBJECT_BYTES_MAX === 0) return
    // The save will need the last chunk. If that is damaged, `write` must fail, and not only `close`.
    await this.#retryUnreadable(async () => {
      const saved = await this.#savedContents()
      await this.#unsaved.read(saved, Math.max(0, saved.sizeBytes - 1), 1)
    })
  }

  /**
   * Throws unless the stores can take the unsaved data and this much more. Saving would seal the file, so it stores
   * and releases filler instead, which makes full stores free their garbage and trash.
   */
  async #requireRoom(bytes: number): Promise<void> {
    const { session, chunks, uploads } = this.#context
    if (session.space.needsRoom(this.heldBytes + bytes) && bytes > this.#roomBytes) {
      await session.link.wait(Promise.all(uploads))
      const filler: StoredObject[] = []
      const roomBytes = (): number => filler.length * OBJECT_BYTES_MAX - this.heldBytes
      const fill = async (): Promise<void> => {
        while (roomBytes() < bytes) filler.push(await chunks.put(this.inode.id, randomBytes(OBJECT_BYTES_MAX)))
      }
      await session.link.wait(fill().finally(() => chunks.release(new Set(filler))))
      this.#roomBytes = roomBytes()
    }
    this.#roomBytes -= bytes
  }

  #needsWriteThrough({ isAppend, writtenBytes }: Change, moreBytes: number): boolean {
    const { space, consistency } = this.#context.session
    if (writtenBytes === 0 && moreBytes <= 0) return false
    if (consistency === 'sealed') return false
    const rewrittenBytes = Math.min(this.inode.stat.sizeBytes, this.dirtyChunksCount * OBJECT_BYTES_MAX)
    if (space.isScarce(Math.max(writtenBytes, moreBytes) + rewrittenBytes)) return true
    const isFirst = this.dirtyChunksCount === 0 && performance.now() - this.#probedMs > PROBE_MS
    return isFirst && !(isAppend && writtenBytes >= SPLIT.bytesMin) && space.isDoubtful(this.inode.stat.sizeBytes)
  }

  /** Saves a single change. If it is refused, nothing is lost that a program was told had been written. */
  async #writeThrough(): Promise<void> {
    let refusal: unknown
    this.#saving = this.#saveAll((thrown, refused) => {
      refusal = thrown
      refused.release()
    })
    await this.#context.session.link.wait(this.#saving)
    if (refusal) throw refusal
    this.#probedMs = performance.now()
  }

  #setGrowth(growthBytes: number): void {
    this.#context.session.space.growthBytes += growthBytes - this.#growthBytes
    this.#growthBytes = growthBytes
  }

  #newUnsaved(): UnsavedData {
    // After a failed upload, the save tries once more and then reports the error.
    return new UnsavedData(this.#context, this.inode.id, () => void this.save())
  }

  /** Takes out the unsaved data, for the caller to release. Forgets the metadata unless it has changed since `handled`. */
  #reset(handled: Metadata): UnsavedData {
    const ended = this.#unsaved
    ended.end()
    this.#pages.forgetUnsaved()
    this.#unsaved = this.#newUnsaved()
    this.#setGrowth(0)
    if (this.#metadata === handled) {
      this.#metadata = {}
      this.dirtySinceMs = undefined
    }
    return ended
  }

  #requireCurrent(): void {
    if (this.isReplaced) throw new FuseError('ESTALE', 'the file was replaced while it was open')
  }

  #showVersion({ version, sizeBytes }: Pick<Stat, 'version' | 'sizeBytes'>): void {
    this.inode.stat = { ...this.inode.stat, version, sizeBytes }
  }

  async #savedContents(patience?: Patience): Promise<SavedContents> {
    const { session } = this.#context
    for (;;) {
      const { id, stat } = this.inode
      if (stat.sizeBytes === 0 || this.#unsaved.dirty.keptBytes === 0) {
        const empty = new SavedContents(session.link, { stat })
        if (stat.sizeBytes === 0) this.#pages.noteVersion(empty, this.mappableCount > 0)
        return empty
      }
      const known = this.#saved?.version === stat.version ? this.#saved : undefined
      if (known && (this.isReplaced || performance.now() - known.fetchedMs < MAP_MS)) return known
      this.#requireCurrent()
      try {
        this.opened(
          await session.view(id, { type: 'open', isRead: true, isWrite: false, keepsContents: true }, patience),
        )
      } catch (thrown) {
        // Deleting a file or changing its mode does not affect those who have it open.
        if (known && errnoOf(thrown) !== 'EIO') return known
        throw thrown
      }
    }
  }

  /** Repeats work with a fresh map while it cannot read a chunk: once if the chunk is lost, or else until the timeout. */
  async #retryUnreadable<Result>(work: () => Promise<Result>): Promise<Result> {
    for (let [retry, leftMs] = [0, this.#context.session.link.timeoutMs]; ; retry++) {
      const startMs = performance.now()
      try {
        return await work()
      } catch (thrown) {
        const delayMs = backoffMs(retry, UNREADABLE.delayMs, UNREADABLE.delayMsMax)
        leftMs -= delayMs + Math.min(UNREADABLE.attemptMsMax, performance.now() - startMs)
        const isHopeless = leftMs < 0 || asRoostError(thrown).code === 'OBJECT_CORRUPT'
        if (!isUnreadable(thrown) || (retry > 0 && isHopeless)) throw thrown
        if (this.#saved) this.#saved.fetchedMs = -Infinity
        await sleep(delayMs)
      }
    }
  }

  async #saveAll(onFailure: (thrown: unknown, refused: UnsavedData) => Promise<void> | void): Promise<void> {
    const { session, kernel } = this.#context
    const { id } = this.inode
    try {
      await session.confirm(id, 'forever')
      if (!this.#unsaved.dirty.isEmpty) await this.#retryUnreadable(() => this.#saveData())
      while (this.dirtySinceMs !== undefined) {
        const metadata = this.#metadata
        this.#requireCurrent()
        await session.queue.add({ type: 'set', place: writable(id), atMs: this.stat.changedMs, metadata })
        this.#reset(metadata).release()
      }
    } catch (thrown) {
      const refused = this.#reset(this.#metadata)
      this.#probedMs = -Infinity
      this.inode.pagesVersion = undefined
      session.space.noteFailure(thrown)
      session.delegation.end()
      void kernel.forgetContents(this.node)
      await onFailure(thrown, refused)
    }
    this.#saving = undefined
  }

  async #keepRefused(thrown: unknown, refused: UnsavedData): Promise<void> {
    const copy = await this.#copy(refused, thrown, () => refused.release())
    this.failure = { thrown, isOwed: this.writersCount > 0 }
    this.#context.session.writeBehind.lose(this.path, thrown, this.failure.isOwed, copy?.path)
  }

  async #copy(data: UnsavedData, cause: unknown, onKept: () => void): Promise<RecoveredFile | undefined> {
    const { recovery } = this.#context.session
    if (data.dirty.chunks.size === 0) return void onKept()
    const file = recovery.fileFor(this.path, cause, data.isAppend)
    await recovery.keep({ file, writes: () => data.writes(), onKept })
    return file
  }

  /** Applies the unsaved data to the file's latest version, and starts again if another writer comes first. */
  async #saveData(): Promise<void> {
    const { session } = this.#context
    for (let triesCount = 1; ; triesCount++) {
      const saved = await this.#savedContents('forever')
      this.#requireCurrent()
      if (this.isUnderDirectoryLock) this.#requireSeen(saved)
      try {
        return await this.#commit(saved, await this.#store(saved))
      } catch (thrown) {
        if (errnoOf(thrown) !== 'ESTALE' || triesCount === TRIES_COUNT_MAX) throw thrown
        await sleep(Math.random() * backoffMs(triesCount, 1, CONTENDED_MS_MAX))
        const { stat } = await session.view(this.inode.id, { type: 'stat' }, 'forever')
        if (stat?.version === saved.version) throw thrown
      }
    }
  }

  /** The kernel grants a lock on a directory, and serves an open file's pages, without asking. So they may have been old. */
  #requireSeen({ version }: SavedContents): void {
    const { pagesVersion, stat } = this.inode
    if (pagesVersion === version || pagesVersion === 0 || stat.sizeBytes === 0 || this.#unsaved.isAppend) return
    throw new FuseError(
      'EIO',
      'another client changed it since it was opened; open it after locking the directory, or lock the file itself',
    )
  }

  async #store(saved: SavedContents): Promise<Piece[]> {
    const pieces = await this.#unsaved.store(saved)
    if (!this.#pages.hasUnsaved) return pieces
    for (const [at, piece] of pieces.entries()) {
      const merged = await this.#pages.merge(piece, saved, this.#unsaved.dirty.keptBytes, isSharedMemory(this.path))
      if (merged) pieces[at] = await this.#unsaved.putPiece(piece[0], merged)
    }
    return pieces
  }

  async #commit(saved: SavedContents, pieces: readonly Piece[]): Promise<void> {
    const { session, kernel } = this.#context
    this.#requireCurrent()
    const { dirty, storedMs, isAppend } = this.#unsaved
    const [metadata, [handle]] = [this.#metadata, this.lockHandles]
    const [keptBytes, sizeBytes] = [Math.min(saved.sizeBytes, dirty.keptBytes), dirty.sizeOver(saved.sizeBytes)]
    const version = await amend(session, this.inode, pieces, {
      atMs: this.stat.changedMs,
      ifVersion: saved.version,
      keptBytes,
      sizeBytes,
      metadata,
      untilMs: Math.min(storedMs, Date.now()) + UNREGISTERED_MS_MAX,
      ...(handle !== undefined && { handle }),
      ...(isAppend && { isAppend }),
    })
    this.#saved = saved.amended({ version, sizeBytes }, keptBytes, pieces)
    this.#pages.noteCommit(saved, version, keptBytes, pieces)
    if (this.isReplaced) this.#showVersion({ version, sizeBytes })
    if (this.inode.pagesVersion === saved.version) this.inode.pagesVersion = version
    else {
      kernel.forgetAttributes(this.node)
      if (isAppend) void kernel.forgetContents(this.node)
    }
    this.#reset(metadata).release(pieces)
  }
}

export function withMetadata(stat: Stat, { mode = stat.mode, ...others }: Metadata, changedMs: number): Stat {
  return { ...stat, ...others, mode: (stat.mode & ~0o7777) | mode, changedMs: Math.max(stat.changedMs, changedMs) }
}

function requireSize(sizeBytes: number): number {
  if (sizeBytes > FILE_BYTES_MAX) throw new FuseError('EFBIG')
  return sizeBytes
}
