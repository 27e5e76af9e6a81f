import { randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs } from '../../../overlay/index.ts'
import { LOCK_END, locked, RENEW_MS, unlocked, type LockedRange } from '../../protocol/index.ts'
import { errnoOf, FuseError, type BodyOf, type KernelCache } from '../fuse/index.ts'
import { isInSnapshot, writable, type Session } from '../session/index.ts'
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
  ranges: readonly LockedRange[]
  renewedMs: number
}

/** `flock` and `fcntl` locks, held as leases in the catalog. As in NFS, locking refreshes a file and unlocking saves it. */
export class LockTable {
  readonly #session: Session
  readonly #kernel: KernelCache
  readonly #holders = new Map<string, Holder>()
  readonly #salt = BigInt(randomInt(2 ** 47))
  /** The kernel does not wait for a closed file's `flock` to be released, so the inode's next lock has to. */
  readonly #unlocking = new Map<number, Promise<unknown>>()

  constructor(session: Session, kernel: KernelCache) {
    this.#session = session
    this.#kernel = kernel
  }

  async findConflict({ inode }: OpenFile, { owner, from, until, kind }: LockRequest): Promise<LockedRange | undefined> {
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
  async set(file: OpenFile, request: LockRequest, waiting?: AbortSignal): Promise<void> {
    // Nothing can change a snapshot, so its locks have nothing to exclude. A stale mount cannot record any.
    if (isInSnapshot(file.inode.id) || this.#session.isStale) return
    const held = this.#holders.get(keyOf(file, this.#handleOf(request.owner)))
    if (request.kind === 'unlock') return held && this.#unlock(held, request)
    // As on a local disk, converting a `flock` releases it first. Two upgrading readers would otherwise deadlock.
    if (held && request.isFlock && request.kind === 'exclusive' && !held.ranges[0]?.isExclusive)
      await this.#unlock(held, request)
    for (let retry = 0; ; retry++)
      try {
        return await this.#lock(file, request)
      } catch (thrown) {
        if (!waiting || errnoOf(thrown) !== 'EAGAIN') throw thrown
        await sleep((backoffMs(retry, RETRY_MS, RETRY_MS_MAX) * (1 + Math.random())) / 2, undefined, {
          signal: waiting,
        }).catch(() => {})
        if (waiting.aborted) throw new FuseError('EINTR')
      }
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

  async #lock(file: OpenFile, { owner, from, until, kind, handle: description }: LockRequest): Promise<void> {
    const { inode } = file
    const handle = this.#handleOf(owner)
    const key = keyOf(file, handle)
    const range = { from, until, isExclusive: kind === 'exclusive' }
    // A shared lock may replace an exclusive one, and so admit readers.
    await this.#session.link.wait(Promise.all([this.#unlocking.get(inode.id), file.save()]))
    await this.#session.commit({
      type: 'lock',
      place: writable(inode.id),
      handle,
      ...range,
      isMore: this.#holders.has(key),
    })
    const holder = this.#holders.get(key) ?? {
      file,
      handle,
      owner,
      description,
      ranges: [],
      renewedMs: performance.now(),
    }
    // The owner may have locked contents that have been replaced since.
    holder.file.lockHandles.delete(handle)
    this.#holders.set(key, Object.assign(holder, { file, description, ranges: locked(holder.ranges, range) }))
    file.lockHandles.add(handle)
    const { version } = inode.stat
    if (inode.pagesVersion !== version) await this.#kernel.forgetContents(file.node)
    inode.pagesVersion = version
  }

  #unlock(holder: Holder, { from, until }: Pick<LockedRange, 'from' | 'until'>): Promise<void> {
    const { file, handle } = holder
    const unlocking = file.save().then(async () => {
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

function keyOf({ inode }: OpenFile, handle: number): string {
  return `${inode.id}/${handle}`
}
