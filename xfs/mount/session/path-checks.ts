import { PATH_CHARS_MAX } from '../../protocol/index.ts'
import { errnoOf, FuseError } from '../fuse/index.ts'
import type { InodeCache, Name } from './inode-cache.ts'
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

/**
 * Notices that the kernel has reached an inode through a cached name that now leads elsewhere. Queries carry the
 * *route* to their directory, and the catalog says where it ends. `ESTALE` then makes the kernel walk the path again
 * without its cache. It does so only once, and a program may rightly be inside a moved directory, so the retry passes.
 */
export class PathChecks {
  readonly #cache: InodeCache
  /** The threads that have just got `ESTALE`, with the name that was missing if that is what they asked for. */
  readonly #retrying = new RecentMap<number, { readonly sinceMs: number; readonly missing?: string | undefined }>(
    THREADS_COUNT_MAX,
  )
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
    return this.#cache.lineageOf(id).some(({ movedMs }) => startMs - movedMs < CACHED_MS)
  }

  /** Runs the last request of a path walk, which must call `check` once it has asked the catalog. */
  async finish<Result>(
    id: number,
    caller: Caller,
    work: (check: () => void) => Promise<Result>,
    missing?: string,
  ): Promise<Result> {
    const isRetry = this.#isRetry(caller)
    // Callers in other process namespaces all have the number 0, so their retries cannot be counted.
    if (caller.thread !== 0) this.#retrying.delete(caller.thread)
    try {
      return await work(() => {
        if (!isRetry && this.isSuspect(id, caller)) throw new FuseError('ESTALE')
      })
    } catch (thrown) {
      if (!isRetry && errnoOf(thrown) === 'ESTALE')
        this.#retrying.set(caller.thread, { sinceMs: performance.now(), missing })
      throw thrown
    }
  }

  /** Checks the path to a symbolic link, after which the walk may go on. */
  async follow(id: number, caller: Caller): Promise<void> {
    if (!(this.#isRetry(caller) && this.isSuspect(id, caller))) await this.finish(id, caller, async (check) => check())
  }

  /** Ends a retry that has found its missing name, because no `open` need follow. */
  noteFound({ at, path }: Name, caller: Caller): void {
    if (this.#retrying.get(caller.thread)?.missing === path && !this.isSuspect(at, caller))
      this.#retrying.delete(caller.thread)
  }

  /** Reports whether a removal starts a thread's run of them in one directory. Only that one is worth a round trip. */
  startsRemoving(at: number, { thread, startMs }: Caller): boolean {
    const last = this.#removing.get(thread)
    if (last?.at === at && startMs - last.sinceMs < CACHED_MS) return false
    this.#removing.set(thread, { at, sinceMs: startMs })
    return true
  }

  #isRetry({ thread, startMs }: Caller): boolean {
    return startMs - (this.#retrying.get(thread)?.sinceMs ?? -Infinity) < RETRY_MS
  }
}
