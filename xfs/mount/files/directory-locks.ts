import { asRoostError, KeyedMutex } from '../../../overlay/index.ts'
import { LOCK_END } from '../../protocol/index.ts'
import { errnoOf } from '../fuse/index.ts'
import { descendsFrom, descriptorsOf, flockOf, processOf } from '../processes.ts'
import type { Inode, Session } from '../session/index.ts'
import type { FileTable } from './file-table.ts'
import { retryContended, type LockTable } from './lock-table.ts'
import type { OpenFile } from './open-file.ts'

/** How many open directories are watched. Each costs a read in /proc for every lookup and `open`. */
const WATCHED_COUNT_MAX = 64
/** How often a process's descriptors are searched again if none was found. */
const SEARCH_MS = 1_000

type Kind = NonNullable<ReturnType<typeof flockOf>>

interface Watched {
  /** The process's handles for the directory, which /proc does not tell apart. The first one names the lock. */
  readonly handles: Set<number>
  readonly handle: number
  readonly directory: OpenFile
  readonly pid: number
  descriptors: readonly string[]
  searchedMs: number
  openedMs: number
  /** What the catalog has been told. */
  kind: Kind
  wasContended?: boolean
}

/**
 * The kernel grants a `flock` on a directory without asking the mount. So the mount looks for such locks in /proc, and
 * takes them in the catalog before it answers their holder, or a child of it, about any name.
 */
export class DirectoryLocks {
  readonly #session: Session
  readonly #files: FileTable
  readonly #locks: LockTable
  readonly #watched = new Map<number, Watched>()
  readonly #turns = new KeyedMutex()

  constructor(session: Session, files: FileTable, locks: LockTable) {
    this.#session = session
    this.#files = files
    this.#locks = locks
  }

  opened(handle: number, inode: Inode, thread: number): void {
    const pid = processOf(thread)
    if (pid === 0) return
    if (this.#watched.size >= WATCHED_COUNT_MAX) {
      const [oldest = 0] = [...this.#watched].find(([, { kind }]) => kind === 'unlock') ?? []
      this.closed(oldest)
    }
    const same = [...this.#watched.values()].find((one) => one.pid === pid && one.directory.inode.id === inode.id)
    const watched: Watched = same ?? {
      handles: new Set(),
      handle,
      directory: this.#files.acquire(inode),
      pid,
      descriptors: [],
      searchedMs: -Infinity,
      openedMs: 0,
      kind: 'unlock',
    }
    watched.handles.add(handle)
    watched.openedMs = performance.now()
    this.#watched.set(handle, watched)
  }

  /** Stops watching a handle that was opened for listing, which keeps walks through a tree cheap. */
  listed(handle: number): void {
    const watched = this.#watched.get(handle)
    if (watched?.kind === 'unlock' && this.#localKind(watched) === 'unlock') this.closed(handle)
  }

  closed(handle: number): void {
    const watched = this.#watched.get(handle)
    if (!watched) return
    this.#watched.delete(handle)
    watched.handles.delete(handle)
    if (watched.handles.size > 0) return
    void this.#mirrorQuietly(watched).then(() => this.#files.release(watched.directory))
  }

  /** Waits until the catalog has the locks that a thread relies on. Throws `EBUSY` after the timeout. */
  async admit(thread: number, interrupt: () => AbortSignal): Promise<void> {
    for (const watched of new Set(this.#watched.values())) {
      if (this.#localKind(watched) === watched.kind || !descendsFrom(thread, watched.pid)) continue
      try {
        await retryContended(() => this.#mirror(watched), interrupt(), this.#session.link.timeoutMs)
      } catch (thrown) {
        if (errnoOf(thrown) === 'EBUSY')
          this.#session.log(`another mount still holds the lock on directory ${watched.directory.path}`)
        throw thrown
      }
    }
  }

  /** Reports whether a thread, or an ancestor of it, holds an exclusive lock on a directory. */
  isHeldBy(thread: number): boolean {
    return [...this.#watched.values()].some(
      (one) => this.#localKind(one) === 'exclusive' && descendsFrom(thread, one.pid),
    )
  }

  /** Catches up with programs that have locked or unlocked a directory, and made no request since. */
  tick(): void {
    for (const watched of this.#watched.values())
      if (this.#localKind(watched) !== watched.kind) void this.#mirrorQuietly(watched)
  }

  #mirrorQuietly(watched: Watched): Promise<void> {
    // The holder's next request tries again and gets the error. A lock that cannot be released expires.
    return this.#mirror(watched).catch(() => {})
  }

  #mirror(watched: Watched): Promise<void> {
    const { handle, directory } = watched
    const request = { owner: BigInt(handle), handle, from: 0, until: LOCK_END, isFlock: true }
    return this.#turns.run(String(handle), async () => {
      const kind = this.#localKind(watched)
      if (kind === watched.kind) return
      try {
        await this.#locks.set(directory, { ...request, kind }, { thread: watched.pid })
      } catch (thrown) {
        const errno = errnoOf(thrown)
        if (errno === 'EAGAIN' && !watched.wasContended) {
          watched.wasContended = true
          this.#session.log(
            `process ${watched.pid} has locked directory ${directory.path} while another holds it; only its use of this mount waits`,
          )
        }
        if (errno === 'EAGAIN' || errno === 'EIO') throw thrown
        this.#session.log(
          `the lock on directory ${directory.path} does not exclude other mounts; lock a file instead: ${asRoostError(thrown).message}`,
        )
      }
      watched.kind = kind
    })
  }

  #localKind(watched: Watched): Kind {
    const { handles, pid, directory } = watched
    if (handles.size === 0) return 'unlock'
    const read = (): Kind[] => watched.descriptors.flatMap((one) => flockOf(pid, one, directory.number) ?? [])
    const nowMs = performance.now()
    let kinds = read()
    // A shell moves a descriptor just after it has opened it.
    if (
      kinds.length < handles.size &&
      (nowMs - watched.searchedMs > SEARCH_MS || nowMs - watched.openedMs < SEARCH_MS)
    ) {
      watched.descriptors = descriptorsOf(pid, directory.number)
      watched.searchedMs = nowMs
      kinds = read()
    }
    // Another process has inherited the descriptor, and any lock with it.
    if (kinds.length === 0) return watched.kind
    return kinds.find((kind) => kind !== 'unlock') ?? 'unlock'
  }
}
