import { FILE_TYPE } from '../protocol/index.ts'
import type { FileTable } from './files/index.ts'
import type { Listings } from './listings.ts'
import { mayUseDescriptor } from './processes.ts'
import type { Session, Walk } from './session/index.ts'

/**
 * Checks the requests that name only an inode, and look the same whether a program has given a path or a descriptor.
 * A path that now leads elsewhere gets `ESTALE`, and the kernel walks it again. A call on a descriptor must pass,
 * because the kernel would not repeat it.
 */
export class ReachedInodes {
  readonly #session: Session
  readonly #files: FileTable
  readonly #listings: Listings

  constructor(session: Session, files: FileTable, listings: Listings) {
    this.#session = session
    this.#files = files
    this.#listings = listings
  }

  /** Throws `ESTALE` if a change may have reached an inode through a wrong name. */
  checkChange(id: number, thread: number, walk?: Walk): Promise<void> {
    const { paths } = this.#session
    const caller = { thread, startMs: performance.now() }
    const isRetry = paths.isRetry(caller)
    const work = async (check: () => void): Promise<void> => {
      const name = this.#session.doubtfulNameOf(id)
      if (isRetry || !(name || paths.isSuspect(id, caller))) return
      if (this.#mayBeOpen(id) && (await this.#mayUseDescriptor(id, thread))) return
      if (name) await this.#session.verifyName(name, id)
      check()
    }
    return paths.finish(id, caller, work, walk)
  }

  /**
   * Throws `ESTALE` if a closed file has lost the name that the kernel has cached. The kernel asks for attributes after
   * a file has been read or written, and `cp` refuses a source whose `stat` and `open` reach different files.
   */
  async checkStat(id: number, thread: number): Promise<void> {
    const { cache, paths } = this.#session
    const caller = { thread, startMs: performance.now() }
    if (this.#typeOf(id) !== FILE_TYPE.file || this.#files.get(id) || paths.isRetry(caller)) return
    const name = cache.get(id)?.cached && this.#session.doubtfulNameOf(id)
    if (!name || (await this.#session.verifyName(name, id))) return
    // The mount does not learn of descriptors with `O_PATH`.
    if (await this.#mayUseDescriptor(id, thread)) return
    await paths.finish(id, caller, async (check) => check(), { missing: name.path })
  }

  #mayBeOpen(id: number): boolean {
    const type = this.#typeOf(id)
    if (type === FILE_TYPE.directory) return this.#listings.isOpen(id)
    // The kernel opens special files by itself.
    return type === FILE_TYPE.file ? this.#files.get(id) !== undefined : type !== FILE_TYPE.link
  }

  #mayUseDescriptor(id: number, thread: number): Promise<boolean> {
    return mayUseDescriptor(thread, this.#files.identityOf(id).number)
  }

  #typeOf(id: number): number {
    return (this.#session.cache.get(id)?.stat.mode ?? 0) & FILE_TYPE.mask
  }
}
