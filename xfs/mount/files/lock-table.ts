import { randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs } from '../../../overlay/index.ts'
import { FILE_TYPE, LOCK_END, locked, RENEW_MS, unlocked, type LockedRange } from '../../protocol/index.ts'
import { errnoOf, FuseError, type BodyOf } from '../fuse/index.ts'
import { isInSnapshot, writable, type Session } from '../session/index.ts'
import type { FileTable } from './file-table.ts'
import type { OpenFile } from './open-file.ts'

/** The delay between attempts to take a contended lock. It doubles up to the maximum. */
const RETRY_MS = 10
const RETRY_MS_MAX = 500

type LockRequest = BodyOf<'setlk'>

interface Holder {
  file: OpenFile
  /** The catalog's name for the owner. */
  readonly handle: number
  /** The kernel's name for it: a process for `fcntl` locks, and otherwise an open file description. */
  readonly owner: bigint
  /** The description through which it was last locked. */
  description: number
  /** The thread that last locked it, or 0. */
  thread: number
  ranges: readonly LockedRange[]
  renewedMs: number
}

/**
 * `flock` and `fcntl` locks, held as leases in the catalog. As in NFS, locking refreshes a file and unlocking saves it.
 * They do the same for the files that the holder has mapped.
 */
export class LockTable {
  readonly #session: Session
  readonly #files: FileTable
  readonly #holders = new Map<string, Holder>()
  readonly #salt = BigInt(randomInt(2 ** 47))
  /** The kernel does not wait for a closed file's `flock` to be released, so the inode's next lock has to. */
  readonly #unlocking = new Map<number, Promise<unknown>>()

  constructor(session: Session, files: FileTable) {
    this.#session = session
    this.#files = files
  }

  async findConflict(
    { inode }: Pick<OpenFile, 'inode'>,
    { owner, from, until, kind }: LockRequest,
  ): Promise<LockedRange | undefined> {
    if (isInSnapshot(inode.id) || this.#session.isStale) return undefined
    const aspect = {
      type: 'conflict',
      handle: this.#handleOf(owner),
      from,
      until,
      isExclusive: kind === 'exclusive',
    } as const
    if (!(await this.#session.view(inode.id, aspect)).conflict) return undefined
    // The holder may be dead, and only a command advances the time by which its lease expires.
    await this.#session.queue.run({ type: 'renew' })
    return (await this.#session.view(inode.id, aspect)).conflict
  }

  /** Locks or unlocks a range. With `waiting`, retries a contended lock until that signal aborts. */
  async set(
    file: OpenFile,
    request: LockRequest,
    { thread = 0, waiting }: { readonly thread?: number; readonly waiting?: AbortSignal } = {},
  ): Promise<void> {
    // Nothing can change a snapshot, so its locks have nothing to exclude. A stale mount cannot record any.
    if (isInSnapshot(file.inode.id) || this.#session.isStale) return
    const held = this.#holders.get(keyOf(file, this.#handleOf(request.owner)))
    if (request.kind === 'unlock') return held && this.#unlock(held, request)
    // As on a local disk, converting a `flock` releases it first. Two upgrading readers would otherwise deadlock.
    if (held && request.isFlock && request.kind === 'exclusive' && !held.ranges[0]?.isExclusive)
      await this.#unlock(held, request)
    return retryContended(() => this.#lock(file, request, thread), waiting)
  }

  /** Returns what this mount has locked in a file. */
  rangesOf(file: OpenFile): LockedRange[] {
    return [...file.lockHandles].flatMap((handle) => this.#holders.get(keyOf(file, handle))?.ranges ?? [])
  }

  /** Releases all locks, so that others need not wait for them to expire. It never rejects. */
  async releaseAll(): Promise<void> {
    await Promise.allSettled(
      Array.from(this.#holders.values(), (one) => this.#unlock(one, { from: 0, until: LOCK_END })),
    )
  }

  /** Releases a file's locks that belong to a process, or that were taken through a description. */
  async release(file: OpenFile, of: { readonly owner?: bigint; readonly description?: number }): Promise<void> {
    const holders = [...file.lockHandles].flatMap((handle) => this.#holders.get(keyOf(file, handle)) ?? [])
    const ended = holders.filter(({ owner, description }) => owner === of.owner || description === of.description)
    await Promise.all(ended.map((holder) => this.#unlock(holder, { from: 0, until: LOCK_END })))
  }

  /** Renews the leases that are due. One that is lost is not renewed again, and its writes are refused. */
  tick(): void {
    for (const holder of this.#holders.values()) {
      if (performance.now() - holder.renewedMs < RENEW_MS) continue
      holder.renewedMs = Infinity
      this.#session.queue.add({ type: 'renew-locks', inode: holder.file.inode.id, handle: holder.handle }).then(
        () => (holder.renewedMs = performance.now()),
        () => {},
      )
    }
  }

  async #lock(
    file: OpenFile,
    { owner, from, until, kind, handle: description }: LockRequest,
    thread: number,
  ): Promise<void> {
    const { inode } = file
    const handle = this.#handleOf(owner)
    const key = keyOf(file, handle)
    const range = { from, until, isExclusive: kind === 'exclusive' }
    const isOnDirectory = (inode.stat.mode & FILE_TYPE.mask) === FILE_TYPE.directory
    // A shared lock may replace an exclusive one, and so admit readers.
    await this.#session.link.wait(Promise.all([this.#unlocking.get(inode.id), file.save()]))
    await this.#session.commit({
      type: 'lock',
      place: writable(inode.id),
      handle,
      ...range,
      isMore: this.#holders.has(key),
      ...(isOnDirectory && { isOnDirectory }),
    })
    const holder = this.#holders.get(key) ?? {
      file,
      handle,
      owner,
      description,
      thread,
      ranges: [],
      renewedMs: performance.now(),
    }
    // The owner may have locked contents that have been replaced since.
    holder.file.lockHandles.delete(handle)
    this.#holders.set(key, Object.assign(holder, { file, description, thread, ranges: locked(holder.ranges, range) }))
    file.lockHandles.add(handle)
    // The last holder may have moved a directory above the delegated ones, in which no path is checked.
    if (!this.#session.delegation.covers(inode.id)) this.#session.delegation.end()
    await file.dropOldPages()
    const mapped = (await this.#files.mappedBy(thread)).filter((other) => other !== file)
    // The lock is held by now. If a file cannot be refreshed, its save still detects a conflict.
    await Promise.allSettled(mapped.map((other) => other.refresh()))
  }

  async #saveUnder({ file, thread, ranges }: Holder): Promise<void> {
    const mapped = ranges.some(({ isExclusive }) => isExclusive) ? await this.#files.mappedBy(thread) : []
    await Promise.all(mapped.map((other) => other.saveMapped()))
    await file.save()
  }

  #unlock(holder: Holder, { from, until }: Pick<LockedRange, 'from' | 'until'>): Promise<void> {
    const { file, handle } = holder
    const unlocking = this.#saveUnder(holder).then(async () => {
      holder.ranges = unlocked(holder.ranges, { from, until })
      if (holder.ranges.length === 0 && this.#holders.delete(keyOf(file, handle))) file.lockHandles.delete(handle)
      await this.#session.queue.add({ type: 'unlock', inode: file.inode.id, handle, from, until })
    })
    const { id } = file.inode
    const all: Promise<void> = Promise.allSettled([this.#unlocking.get(id), unlocking]).then(() => {
      if (this.#unlocking.get(id) === all) this.#unlocking.delete(id)
    })
    this.#unlocking.set(id, all)
    return this.#session.link.wait(unlocking)
  }

  #handleOf(owner: bigint): number {
    return Number(BigInt.asUintN(52, owner ^ this.#salt))
  }
}

/** Repeats an attempt while it throws `EAGAIN`, if there is an `interrupt`. Throws `EINTR`, or `EBUSY` after the timeout. */
export async function retryContended(
  attempt: () => Promise<void>,
  interrupt: AbortSignal | undefined,
  timeoutMs = Infinity,
): Promise<void> {
  const untilMs = performance.now() + timeoutMs
  for (let retry = 0; ; retry++)
    try {
      return await attempt()
    } catch (thrown) {
      if (!interrupt || errnoOf(thrown) !== 'EAGAIN') throw thrown
      if (performance.now() >= untilMs) throw new FuseError('EBUSY')
      const delayMs = (backoffMs(retry, RETRY_MS, RETRY_MS_MAX) * (1 + Math.random())) / 2
      await sleep(delayMs, undefined, { signal: interrupt }).catch(() => Promise.reject(new FuseError('EINTR')))
    }
}

function keyOf({ inode }: OpenFile, handle: number): string {
  return `${inode.id}/${handle}`
}
