import { Semaphore } from '../../../overlay/index.ts'
import type { Stat } from '../../protocol/index.ts'
import type { KernelCache } from '../fuse/index.ts'
import type { Inode, Session } from '../session/index.ts'
import { ChunkStore, UPLOADS_COUNT_MAX } from './chunk-store.ts'
import { OpenFile, type FileContext } from './open-file.ts'

/** The memory for unsaved writes. Writers wait when it is full. */
const DIRTY_BYTES_MAX = 64 * 2 ** 20
/** The number of changed chunks at which a file is saved. Their receipts are in memory until then. */
const DIRTY_CHUNKS_COUNT_MAX = 4_096
/** How long an open file stays unsaved, for each started GiB of its size. Every save copies the file's map. */
const SAVE_MS = 5_000
const SAVE_MS_MAX = 600_000
/** How often the catalog is reminded to keep deleted files that are still open. */
const RENEW_MS = 3_600_000

/** The files that a mount has open, and the limits on their unsaved data. */
export class FileTable {
  readonly #context: FileContext
  readonly #files = new Map<number, OpenFile>()
  #renewedMs = performance.now()

  constructor(session: Session, kernel: KernelCache) {
    const [chunks, merging] = [new ChunkStore(session.link), new Semaphore(UPLOADS_COUNT_MAX)]
    this.#context = { session, kernel, chunks, merging, uploads: new Set(), heldBytes: 0 }
  }

  get(id: number): OpenFile | undefined {
    return this.#files.get(id)
  }

  get unsaved(): Inode[] {
    return [...this.#files.values()].filter((file) => file.dirtySinceMs !== undefined).map(({ inode }) => inode)
  }

  statOf(inode: Inode): Stat {
    return (this.#files.get(inode.id) ?? inode).stat
  }

  acquire(inode: Inode): OpenFile {
    const file = this.#files.get(inode.id) ?? new OpenFile(this.#context, inode)
    this.#files.set(inode.id, file)
    this.#context.session.cache.pin(file.inode)
    file.usersCount++
    return file
  }

  /** Undoes `acquire`. The last user saves the file, or deletes it if it has no name. It never rejects. */
  async release(file: OpenFile): Promise<void> {
    const { cache, queue } = this.#context.session
    const { inode } = file
    while (file.usersCount === 1 && file.dirtySinceMs !== undefined)
      await (inode.stat.linksCount === 0 ? file.discard() : file.save())
    cache.unpin(inode)
    if (--file.usersCount > 0) return
    this.#files.delete(inode.id)
    // Otherwise it is deleted when the mount ends.
    if (inode.stat.linksCount === 0) await queue.add({ type: 'drop', inode: inode.id }).catch(() => {})
  }

  /** Saves a file for a waiting program, after all deferred changes. Throws if that fails. */
  async save(file: OpenFile): Promise<void> {
    const { link, writeBehind } = this.#context.session
    const before = file.failure
    if (file.dirtySinceMs === undefined) return
    await writeBehind.drain()
    await link.wait(file.save())
    file.requireIntact(before)
  }

  /** Saves a delegated file in the background. */
  saveLater(file: OpenFile): void {
    const { queue, writeBehind } = this.#context.session
    if (file.dirtySinceMs === undefined) return
    this.acquire(file.inode)
    writeBehind.add(queue.gathering.hold(() => file.save()).then(() => this.release(file)))
  }

  async saveAll(): Promise<void> {
    await this.#context.session.writeBehind.drain()
    await this.#context.session.link.wait(Promise.all(Array.from(this.#files.values(), (file) => file.save())))
  }

  /** Waits until there is memory for another write to a file. */
  async makeRoom(file: OpenFile): Promise<void> {
    const { session, uploads } = this.#context
    while (uploads.size >= 2 * UPLOADS_COUNT_MAX) await session.link.wait(Promise.race(uploads))
    if (file.dirtyChunksCount >= DIRTY_CHUNKS_COUNT_MAX && session.consistency !== 'sealed') await this.save(file)
    while (this.#context.heldBytes > DIRTY_BYTES_MAX) {
      const largest = [...this.#files.values()].reduce((one, other) => (other.heldBytes > one.heldBytes ? other : one))
      await session.link.wait(uploads.size > 0 ? Promise.race(uploads) : largest.save())
    }
  }

  /** Does the periodic work. Call it about once a second. */
  tick(): void {
    const { consistency, queue } = this.#context.session
    const nowMs = performance.now()
    for (const file of this.#files.values()) {
      const { sizeBytes, linksCount } = file.stat
      const dueMs =
        (file.dirtySinceMs ?? Infinity) + Math.min(SAVE_MS_MAX, SAVE_MS * Math.ceil((sizeBytes + 1) / 2 ** 30))
      // The first save of a file in a sealed volume is also its last.
      if (nowMs >= dueMs && consistency !== 'sealed') void file.save()
      if (linksCount > 0 || nowMs - this.#renewedMs < RENEW_MS) continue
      this.#renewedMs = nowMs
      queue.add({ type: 'renew' }).catch(() => {})
    }
  }
}
