import { PATH_CHARS_MAX } from '../../protocol/index.ts'
import { errnoOf, FuseError } from '../fuse/index.ts'
import { isSameName, type InodeCache, type Name } from './inode-cache.ts'
import { RecentMap } from './recent-map.ts'

/** How long after a lookup a request can still arrive through the kernel's copy of that name, which lasts a second. */
const CACHED_MS = 2_000
/** How long a thread's next request counts as the retry after `ESTALE`. */
const RETRY_MS = 10_000
const THREADS_COUNT_MAX = 4_096

/** A request from the kernel. */
export interface Caller {
  readonly thread: number
  readonly startMs: number
}

/** What tells the end of a retry, if that is not simply the thread's next checked request. */
export interface Walk {
  /** The name that was missing or wrong. The retry may end with its lookup. */
  readonly missing?: string | undefined
  /** The new name in a `link`, which the retry looks up on its way. */
  readonly target?: string | undefined
  /** The path to a symbolic link was wrong. The retry may end with its `readlink`. */
  readonly isAtLink?: boolean
}

/**
 * Notices that the kernel has reached an inode through a cached name that now leads elsewhere. Queries carry the
 * *route* to their directory, and the catalog says where it ends. `ESTALE` then makes the kernel walk the path again
 * without its cache. It does so only once, and a program may rightly be inside a moved directory, so the retry passes.
 */
export class PathChecks {
  readonly #cache: InodeCache
  /** The threads that have just got `ESTALE`. */
  readonly #retrying = new RecentMap<number, Walk & { readonly sinceMs: number }>(THREADS_COUNT_MAX)
  readonly #removing = new RecentMap<number, { readonly at: number; readonly sinceMs: number }>(THREADS_COUNT_MAX)

  constructor(cache: InodeCache) {
    this.#cache = cache
  }

  /** Returns the part of a directory's path that the kernel may have cached, if any. */
  routeTo(id: number): Name | undefined {
    let route: Name | undefined
    for (const { name, namedMs } of this.#cache.lineageOf(id)) {
      if (!name || performance.now() - namedMs > CACHED_MS) break
      const path = route ? `${name.path}/${route.path}` : name.path
      if (path.length > PATH_CHARS_MAX / 2) break
      route = { at: name.at, path }
    }
    return route
  }

  /** Keeps the route of a request that has had to wait, for as long as if it had just arrived. */
  noteDelay(id: number, { startMs }: Caller): void {
    if (performance.now() - startMs < CACHED_MS / 4) return
    for (const inode of this.#cache.lineageOf(id))
      if (startMs - inode.namedMs < CACHED_MS) inode.namedMs = performance.now()
  }

  /** Reports whether the kernel may have had a wrong name for an inode, or for a directory above it. */
  isSuspect(id: number, { startMs }: Caller): boolean {
    return this.#cache.lineageOf(id).some(({ movedMs, cached, name }) => {
      const hasUncheckedName = cached && startMs - cached.sinceMs < CACHED_MS && !isSameName(cached.name, name)
      return hasUncheckedName || startMs - movedMs < CACHED_MS
    })
  }

  /** Runs the last request of a path walk, which must call `check` once it has asked the catalog. */
  async finish<Result>(
    id: number,
    caller: Caller,
    work: (check: () => void) => Promise<Result>,
    walk: Walk = {},
  ): Promise<Result> {
    const isRetry = this.isRetry(caller)
    const isOnTheWay = walk.missing !== undefined && walk.missing === this.#retrying.get(caller.thread)?.target
    // Callers in other process namespaces all have the number 0, so their retries cannot be counted.
    if (caller.thread !== 0 && !isOnTheWay) this.#retrying.delete(caller.thread)
    try {
      return await work(() => {
        if (!isRetry && this.isSuspect(id, caller)) throw new FuseError('ESTALE')
      })
    } catch (thrown) {
      if (!isRetry && errnoOf(thrown) === 'ESTALE')
        this.#retrying.set(caller.thread, { ...walk, sinceMs: performance.now() })
      throw thrown
    }
  }

  /** Checks the path to a symbolic link, after which the walk may go on. */
  async follow(id: number, caller: Caller): Promise<void> {
    const goesOn = !this.#retrying.get(caller.thread)?.isAtLink || this.isSuspect(id, caller)
    if (this.isRetry(caller) && goesOn) return
    await this.finish(id, caller, async (check) => check(), { isAtLink: true })
  }

  /** Ends a retry that has found its missing name, because no `open` need follow. */
  noteFound({ path }: Name, id: number, caller: Caller): void {
    if (this.#retrying.get(caller.thread)?.missing === path && !this.isSuspect(id, caller))
      this.#retrying.delete(caller.thread)
  }

  /** Reports whether a removal starts a thread's run of them in one directory. Only that one is worth a round trip. */
  startsRemoving(at: number, { thread, startMs }: Caller): boolean {
    const last = this.#removing.get(thread)
    if (last?.at === at && startMs - last.sinceMs < CACHED_MS) return false
    this.#removing.set(thread, { at, sinceMs: startMs })
    return true
  }

  isRetry({ thread, startMs }: Caller): boolean {
    return startMs - (this.#retrying.get(thread)?.sinceMs ?? -Infinity) < RETRY_MS
  }
}
