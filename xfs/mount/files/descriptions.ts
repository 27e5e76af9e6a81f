import { constants, existsSync } from 'node:fs'
import { isInExecve } from '../../../lib/common/index.ts'
import { OBJECT_BYTES_MAX } from '../../protocol/index.ts'
import { errnoOf, FuseError, openReply, type BodyOf, type KernelCache } from '../fuse/index.ts'
import { writable, type Inode, type Session } from '../session/index.ts'
import { DatabaseGuards } from './database-guards.ts'
import type { FileTable } from './file-table.ts'
import type { LockTable } from './lock-table.ts'
import type { OpenFile } from './open-file.ts'
import { WritingReport } from './writing-report.ts'

const { O_APPEND, O_DSYNC, O_RDONLY, O_TRUNC, O_WRONLY } = constants
const ACCESS_MODE = 3
/** The most chunks that are fetched ahead of a sequential reader. */
const AHEAD_COUNT_MAX = 8
const THREADS_COUNT_MAX = 1_024
/** How long execve(2) waits for a file that it closes to be saved. */
const EXECVE_WAIT_MS = 100

interface Description {
  readonly file: OpenFile
  readonly isWritable: boolean
  readonly isPositioned: boolean
  readonly isMappable: boolean
  /** Ends its part in this mount's turn at a database. */
  readonly leave: (() => void) | undefined
  /** The file's failure when it was opened. Any later one is reported. */
  readonly oldFailure: OpenFile['failure']
  /** The threads that have written through it since it was last flushed. */
  readonly writers: Set<number>
  /** The current run of sequential reads, and the last chunk that was prefetched for it. */
  run: { readonly from: number; until: number; prefetched: number }
}

/** The kernel's open file descriptions, with close-to-open consistency. */
export class Descriptions {
  /** Whether the kernel keeps its page cache consistent with writes that bypass it, as it does since Linux 6.6. */
  hasCoherentDirectWrites = false
  readonly #session: Session
  readonly #kernel: KernelCache
  readonly #files: FileTable
  readonly #locks: LockTable
  readonly #guards: DatabaseGuards
  readonly #writing: WritingReport
  readonly #open = new Map<number, Description>()
  #lastHandle = 0

  constructor(session: Session, kernel: KernelCache, files: FileTable, locks: LockTable) {
    this.#session = session
    this.#kernel = kernel
    this.#files = files
    this.#locks = locks
    this.#guards = new DatabaseGuards(session, files, locks)
    this.#writing = new WritingReport(session)
  }

  /** Does the periodic work. Call it about once a second. */
  tick(): void {
    this.#writing.tick()
  }

  fileOf(handle: number): OpenFile {
    return this.#get(handle).file
  }

  async open(node: number, flags: number, checkPath: () => void, interrupt: () => AbortSignal): Promise<Uint8Array> {
    const id = this.#files.idOf(node)
    const { delegation } = this.#session
    const isRead = (flags & ACCESS_MODE) !== O_WRONLY
    const isWrite = (flags & (ACCESS_MODE | O_TRUNC)) !== O_RDONLY
    if (isWrite) writable(id)
    // Acquire it first, so that it is kept if it is deleted meanwhile.
    const file = this.#files.acquire(this.#session.cache.get(id) ?? (await this.#session.inode(id)))
    let leave: Description['leave']
    try {
      const access = { isRead, isWrite, keepsContents: !(flags & O_TRUNC) }
      const view = delegation.covers(id) ? undefined : await this.#session.revalidate(file.inode, access)
      checkPath()
      this.#files.requireCurrent(node)
      if (view && isRead) file.opened(view)
      leave = await this.#guards.enter(file, isWrite, interrupt)
      if (view && !isWrite) this.#files.readAhead(file.inode)
      if (flags & O_TRUNC) await file.truncate(0)
      if (this.#session.consistency === 'strict') await this.#files.save(file)
      if (file.inode.pagesVersion !== file.inode.stat.version) this.#kernel.forgetAttributes(node)
      this.#files.requireCurrent(node)
      return this.#add(file.inode, flags, leave)
    } catch (thrown) {
      leave?.()
      throw thrown
    } finally {
      void this.#files.release(file)
    }
  }

  /** Opens a file that has just been created. */
  async openNew(inode: Inode, flags: number): Promise<Uint8Array> {
    const file = this.#files.acquire(inode)
    try {
      return this.#add(inode, flags, await this.#guards.enter(file, (flags & ACCESS_MODE) !== O_RDONLY))
    } catch (thrown) {
      // Waiting here would block the whole directory. After `ESTALE` the kernel comes back with an `open`.
      throw errnoOf(thrown) === 'EAGAIN' ? new FuseError('ESTALE') : thrown
    } finally {
      void this.#files.release(file)
    }
  }

  /** Opens a file whose attributes are up to date, and returns the reply. */
  #add(inode: Inode, flags: number, leave: Description['leave']): Uint8Array {
    const file = this.#files.acquire(inode)
    const isWritable = (flags & ACCESS_MODE) !== O_RDONLY
    const keepsCache = inode.pagesVersion === inode.stat.version
    inode.pagesVersion = inode.stat.version
    const [isWriteOnly, isAppend] = [(flags & ACCESS_MODE) === O_WRONLY, isWritable && (flags & O_APPEND) !== 0]
    const isPositioned = !(isWriteOnly && isAppend)
    const isMappable = isWritable && !isWriteOnly
    if (isMappable) file.mappableCount++
    if (isWritable) file.writersCount++
    if (isWritable) this.#writing.note(file)
    if (isPositioned) file.positionedCount++
    const run = { from: 0, until: 0, prefetched: 0 }
    this.#open.set(++this.#lastHandle, {
      file,
      isWritable,
      isPositioned,
      isMappable,
      leave,
      oldFailure: file.failure,
      writers: new Set(),
      run,
    })
    // The page cache would show an append at the offset that the kernel has guessed.
    const isDirect =
      this.#session.consistency === 'strict' || (this.hasCoherentDirectWrites && (isWriteOnly || isAppend))
    return openReply(this.#lastHandle, { isDirect, keepsCache })
  }

  async read({ handle, offset, size, isDirect }: BodyOf<'read'>): Promise<Uint8Array[]> {
    const description = this.#get(handle)
    const { file } = description
    if (this.#session.consistency === 'strict') await this.#session.inode(file.inode.id)
    const index = Math.floor(offset / OBJECT_BYTES_MAX)
    if (Math.abs(offset - description.run.until) > OBJECT_BYTES_MAX / 2)
      description.run = { from: offset, until: offset, prefetched: index }
    const { run } = description
    run.until = offset + size
    const aheadCount = Math.min(AHEAD_COUNT_MAX, Math.floor((4 * (run.until - run.from)) / OBJECT_BYTES_MAX))
    const reading = file.read(offset, size, isDirect)
    while (run.prefetched < index + aheadCount) file.prefetch(++run.prefetched)
    return reading
  }

  async write(body: BodyOf<'write'>, thread: number): Promise<void> {
    if (!body.isFromMapping) return this.#write(body, thread)
    const file = this.fileOf(body.handle)
    try {
      // The file takes ownership of what it is given, even if it then fails.
      await this.#write({ ...body, bytes: body.bytes.slice() }, thread)
    } catch (thrown) {
      await file.keepPages(body.offset, body.bytes, thrown)
      throw thrown
    }
  }

  async #write({ handle, offset, bytes, flags, isFromMapping }: BodyOf<'write'>, thread: number): Promise<void> {
    const description = this.#get(handle)
    const { file, writers, isWritable } = description
    if (!isWritable) throw new FuseError('EBADF')
    requireIntact(description)
    // The kernel's idea of the end of the file may be out of date.
    const isAppend = (flags & O_APPEND) !== 0 && !isFromMapping
    const isMisplaced = isAppend && offset !== file.stat.sizeBytes
    await file.write(isAppend ? 'end' : offset, bytes, isFromMapping)
    if (isMisplaced) file.inode.pagesVersion = undefined
    writers.add(writers.size < THREADS_COUNT_MAX ? thread : 0)
    // An older kernel caches the bytes at its own offset, where other programs would see them until the next save.
    const isExposed =
      isAppend && !this.hasCoherentDirectWrites && file.positionedCount > Number(description.isPositioned)
    if (
      flags & O_DSYNC ||
      (isExposed && this.#session.consistency !== 'sealed') ||
      this.#session.consistency === 'strict'
    )
      await this.sync(handle)
  }

  async sync(handle: number): Promise<void> {
    const description = this.#get(handle)
    await this.#session.writeBehind.drain()
    await this.#files.save(description.file)
    requireIntact(description)
    this.#session.writeBehind.report()
  }

  /**
   * Handles the `close` of one of a description's descriptors. A slow one inside execve(2) finishes in the background:
   * its result is ignored anyway, and it blocks whatever reads the process in /proc, which may be the daemon.
   */
  flush(body: BodyOf<'flush'>, thread: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    let onError: (thrown: unknown) => void = reject
    const timer = setTimeout(() => {
      if (!isInExecve(thread)) return
      onError = (thrown) => this.#session.writeBehind.reportLater(thrown)
      resolve()
    }, EXECVE_WAIT_MS)
    void this.#flush(body, thread)
      .then(resolve, (thrown: unknown) => onError(thrown))
      .finally(() => clearTimeout(timer))
    return promise
  }

  async #flush({ handle, owner }: BodyOf<'flush'>, thread: number): Promise<void> {
    const { writeBehind } = this.#session
    const description = this.#get(handle)
    const { file, isWritable, writers } = description
    if (file.lockHandles.size > 0) await this.#locks.release(file, { owner })
    if (file.dirtySinceMs === undefined) await writeBehind.keepEmpty(file.inode)
    if (!isWritable || isBystander(thread, writers)) return
    writers.clear()
    if (file.stat.linksCount === 0) return
    if (!file.saveLater()) await this.#files.save(file)
    requireIntact(description)
    writeBehind.report()
  }

  /** Handles the end of a description, which the kernel does not wait for. */
  release(handle: number): void {
    const { file, isWritable, isPositioned, isMappable, leave } = this.#get(handle)
    this.#open.delete(handle)
    leave?.()
    if (isMappable) file.mappableCount--
    if (isWritable) file.writersCount--
    if (isPositioned) file.positionedCount--
    // A description outlives its last `close`, in a mapping for any length of time, and a save can fail meanwhile.
    if (file.writersCount === 0 && file.failure?.isOwed && file.inode.stat.linksCount > 0) {
      file.failure.isOwed = false
      this.#session.writeBehind.reportLater(file.failure.thrown)
    }
    // A lock that cannot be released expires.
    if (file.lockHandles.size > 0) this.#locks.release(file, { description: handle }).catch(() => {})
    // The file counts as open until its last changes are saved.
    void this.#files.release(file).then(() => isWritable && this.#writing.note(file))
  }

  #get(handle: number): Description {
    const description = this.#open.get(handle)
    if (!description) throw new FuseError('EBADF')
    return description
  }
}

function requireIntact({ file, oldFailure }: Description): void {
  file.requireIntact(oldFailure)
}

/**
 * Reports whether all writers are alive in other processes, and so will close the file themselves. A child that merely
 * inherited a descriptor should not wait for its parent's data.
 */
function isBystander(thread: number, writers: ReadonlySet<number>): boolean {
  if (thread === 0 || writers.size === 0 || writers.has(thread)) return false
  return [...writers].every((writer) => existsSync(`/proc/${writer}`) && !existsSync(`/proc/${thread}/task/${writer}`))
}
