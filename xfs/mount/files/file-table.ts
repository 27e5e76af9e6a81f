import { Semaphore } from '../../../overlay/index.ts'
import { TREE_IDS_COUNT, type Stat } from '../../protocol/index.ts'
import { FuseError, type KernelCache } from '../fuse/index.ts'
import { sharedMappingsOf } from '../processes.ts'
import { FIRST_ALIAS, type Inode, type Session } from '../session/index.ts'
import { ChunkStore, UPLOADS_COUNT_MAX } from './chunk-store.ts'
import { isSharedMemory } from './database-files.ts'
import { OpenFile, type FileContext, type Identity } from './open-file.ts'
import { SavedContents } from './saved-contents.ts'

/** How many of the following files are fetched for a program that reads a directory in order, and up to what size. */
const AHEAD = { countMax: 8, bytesMax: 256 * 1024 } as const
/** The memory for unsaved writes. Writers wait when it is full. */
const DIRTY_BYTES_MAX = 64 * 2 ** 20
/** The number of changed chunks at which a file is saved. Their receipts are in memory until then. */
const DIRTY_CHUNKS_COUNT_MAX = 4_096
/** How long an open file stays unsaved, for each started GiB of its size. Every save copies the file's map. */
const SAVE_MS = 5_000
const SAVE_MS_MAX = 600_000
/** How often the catalog is reminded to keep deleted files that are still open. */
const RENEW_MS = 3_600_000
/** The number of files with an alias. Beyond it, the oldest that is closed gets its own id back. */
const ALIASES_COUNT_MAX = 100_000
/** How many inode numbers a file that keeps being replaced cycles through. They must stay safe integers. */
const NUMBERS_COUNT = 128

/**
 * The files that a mount has open, and the limits on their unsaved data. The kernel has one page cache for each node.
 * So if an open file is replaced, the old contents keep the node, and the new ones get another: an alias.
 */
export class FileTable {
  readonly #context: FileContext
  readonly #files = new Map<number, OpenFile>()
  /** The files that were replaced and are still open, by node. */
  readonly #replaced = new Map<number, OpenFile>()
  readonly #aliasesById = new Map<number, Identity>()
  readonly #idsByAlias = new Map<number, number>()
  /** The files that follow the one that was last opened for reading. */
  #expected: readonly (number | undefined)[] = []
  #nextAlias = FIRST_ALIAS
  #renewedMs = performance.now()

  constructor(session: Session, kernel: KernelCache) {
    const [chunks, merging] = [new ChunkStore(session.link), new Semaphore(UPLOADS_COUNT_MAX)]
    this.#context = {
      session,
      kernel,
      chunks,
      merging,
      uploads: new Set(),
      heldBytes: 0,
      makeRoom: (file) => this.#makeRoom(file),
    }
    session.cache.onReplacing = (inode) => this.#setAside(inode)
  }

  /** Returns the kernel's node for the current contents of an inode. */
  nodeOf(id: number): number {
    return this.identityOf(id).node
  }

  identityOf(id: number): Identity {
    return this.#aliasesById.get(id) ?? { node: id, number: id }
  }

  idOf(node: number): number {
    return this.#idsByAlias.get(node) ?? this.#replaced.get(node)?.inode.id ?? node
  }

  /** Throws `ESTALE`, which makes the kernel look up the path again, if a node stands for replaced contents. */
  requireCurrent(node: number): void {
    if (this.nodeOf(this.idOf(node)) !== node) throw new FuseError('ESTALE')
  }

  replacedAt(node: number): OpenFile | undefined {
    return this.#replaced.get(node)
  }

  get(id: number): OpenFile | undefined {
    return this.#files.get(id)
  }

  /** The open files, including those that have been replaced. */
  get all(): OpenFile[] {
    return [...this.#files.values(), ...this.#replaced.values()]
  }

  /** Returns the files that a thread has mapped, and those that any program has changed through a mapping. */
  async mappedBy(thread: number): Promise<OpenFile[]> {
    // Saving would seal them.
    if (this.#context.session.consistency === 'sealed') return []
    const files = [...this.#files.values()].filter((file) => file.mappableCount > 0 && !isSharedMemory(file.path))
    const numbers = files.length > 0 && thread !== 0 ? await sharedMappingsOf(thread) : undefined
    return files.filter((file) => file.wasMapped || numbers?.has(file.number))
  }

  statOf(inode: Inode): Stat {
    return (this.#files.get(inode.id) ?? inode).stat
  }

  acquire(inode: Inode): OpenFile {
    const file = this.#files.get(inode.id) ?? new OpenFile(this.#context, inode, this.identityOf(inode.id))
    this.#files.set(inode.id, file)
    return this.retain(file)
  }

  /** Adds a user to a file that has been acquired. */
  retain(file: OpenFile): OpenFile {
    const { cache } = this.#context.session
    cache.pin(cache.get(file.inode.id) ?? file.inode)
    file.usersCount++
    return file
  }

  /** Notes that a file is opened for reading, and starts fetching those that are likely to be next. */
  readAhead({ id }: Inode): void {
    const { session, chunks } = this.#context
    const following = session.readLease.use()?.following(id, AHEAD.countMax) ?? []
    const isInOrder = this.#expected.includes(id)
    this.#expected = following.map(({ stat }) => stat?.inode)
    for (const view of isInOrder ? following : []) {
      const { inode = 0, sizeBytes = 0, version } = view.stat ?? {}
      if (sizeBytes > AHEAD.bytesMax || session.cache.get(inode)?.pagesVersion === version) continue
      const locating = new SavedContents(session.link, view).locate(0)
      locating.then((chunk) => chunk && chunks.get(chunk)).catch(() => {})
    }
  }

  /** Undoes `acquire`. The last user saves the file, or deletes it if it has no name. It never rejects. */
  async release(file: OpenFile): Promise<void> {
    const { cache, queue } = this.#context.session
    const inode = cache.get(file.inode.id) ?? file.inode
    while (file.usersCount === 1 && !file.isSettled) await (inode.stat.linksCount === 0 ? file.discard() : file.save())
    cache.unpin(inode)
    if (--file.usersCount > 0) return
    if (file.isReplaced) return void this.#replaced.delete(file.node)
    this.#files.delete(inode.id)
    // Otherwise it is deleted when the mount ends.
    if (inode.stat.linksCount === 0) await queue.add({ type: 'drop', inode: inode.id }).catch(() => {})
  }

  /** Saves a file for a waiting program, after all deferred changes. Throws if that fails. */
  async save(file: OpenFile): Promise<void> {
    const { link, writeBehind } = this.#context.session
    const before = file.failure
    if (file.isSettled) return
    await writeBehind.drain()
    await link.wait(file.save())
    file.requireIntact(before)
  }

  async saveAll(): Promise<void> {
    await this.#context.session.writeBehind.drain()
    await this.#context.session.link.wait(Promise.all(this.all.map((file) => file.save())))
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
      if (nowMs >= Math.max(dueMs, file.appendingUntilMs) && consistency !== 'sealed') void file.save()
      file.expirePages()
      if (linksCount > 0 || nowMs - this.#renewedMs < RENEW_MS) continue
      this.#renewedMs = nowMs
      queue.add({ type: 'renew' }).catch(() => {})
    }
  }

  async #makeRoom(file: OpenFile): Promise<void> {
    const { session, uploads } = this.#context
    while (uploads.size >= 2 * UPLOADS_COUNT_MAX) await session.link.wait(Promise.race(uploads))
    if (file.dirtyChunksCount >= DIRTY_CHUNKS_COUNT_MAX && session.consistency !== 'sealed') await this.save(file)
    while (this.#context.heldBytes > DIRTY_BYTES_MAX) {
      const largest = this.all.reduce((one, other) => (other.heldBytes > one.heldBytes ? other : one))
      await session.link.wait(uploads.size > 0 ? Promise.race(uploads) : largest.save())
    }
  }

  #setAside(inode: Inode): void {
    const file = this.#files.get(inode.id)
    if (!file?.keepContents()) return
    this.#files.delete(inode.id)
    this.#replaced.set(file.node, file)
    this.#dropAlias(inode.id)
    for (const id of this.#aliasesById.keys()) {
      if (this.#aliasesById.size < ALIASES_COUNT_MAX) break
      if (!this.#context.session.cache.get(id)?.pinsCount) this.#dropAlias(id)
    }
    // `tail -F` notices the replacement by its inode number.
    const range = (Math.floor(Math.max(0, file.number - FIRST_ALIAS) / TREE_IDS_COUNT) + 1) % NUMBERS_COUNT
    this.#aliasesById.set(inode.id, { node: this.#nextAlias, number: FIRST_ALIAS + range * TREE_IDS_COUNT + inode.id })
    this.#idsByAlias.set(this.#nextAlias++, inode.id)
    // This fails, and so tells the writers.
    void file.save()
  }

  #dropAlias(id: number): void {
    const inode = this.#context.session.cache.get(id)
    if (inode) inode.pagesVersion = undefined
    this.#idsByAlias.delete(this.nodeOf(id))
    this.#aliasesById.delete(id)
  }
}
