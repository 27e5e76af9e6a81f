import { FILE_TYPE, type Metadata, type MountChange, type Stat } from '../protocol/index.ts'
import { withMetadata, type FileTable } from './files/index.ts'
import { errnoOf } from './fuse/index.ts'
import { writable, type Caller, type Inode, type Name, type Session } from './session/index.ts'

export type NewInode = Pick<Stat, 'mode' | 'uid' | 'gid' | 'device'> & { readonly target?: string }

/** Changes names and attributes. Creating and setting are deferred in delegated directories; the rest always waits. */
export class Namespace {
  readonly #session: Session
  readonly #files: FileTable

  constructor(session: Session, files: FileTable) {
    this.#session = session
    this.#files = files
  }

  /** Looks up a name for the kernel. Throws `ESTALE` if it may be missing only because the directory has been moved. */
  async lookup(name: Name, caller: Caller): Promise<Inode | undefined> {
    const { cache, paths } = this.#session
    // If a name that the kernel has cached is gone, it asks a second time, whatever the first answer.
    const wasKnown = cache.named(name) !== undefined
    const inode = await this.#session.lookup(name)
    if (inode) {
      cache.noteNamed(name, inode)
      paths.noteFound(name, inode.id, caller)
    } else if (!wasKnown) await paths.finish(name.at, caller, async (check) => check(), { missing: name.path })
    return inode
  }

  /** Throws `ESTALE` if a removal or a rename may have reached a directory under a name that it no longer has. */
  async checkPaths(caller: Caller, from: Name, to: Name = from): Promise<void> {
    const { cache, delegation, paths } = this.#session
    // The lookup of a missing target has checked its directory, and may have used up the kernel's one retry.
    if (to !== from && !cache.named(to) && (to.at === from.at || paths.isSuspect(to.at, caller))) return
    const directories = [...new Set([from.at, to.at])]
    if (paths.startsRemoving(from.at, caller)) {
      const unchecked = directories.filter((at) => !delegation.covers(at) && paths.routeTo(at))
      await Promise.all(unchecked.map((at) => this.#session.view(at, { type: 'details' })))
    } else if (!cache.named(to)) return
    const suspect = directories.find((at) => paths.isSuspect(at, caller))
    await paths.finish(suspect ?? from.at, caller, async (check) => check())
  }

  /** `isOpened` means that the kernel opens the new file, so a `close` will follow. */
  async create(name: Name, made: NewInode, isOpened: boolean): Promise<Inode> {
    const { cache, delegation, writeBehind } = this.#session
    await writeBehind.makeRoom()
    const inode = this.#createLocally(name, made, isOpened) ?? (await this.#createInCatalog(name, made))
    inode.target = made.target
    cache.setName(name, inode)
    delegation.namesIn(name.at)?.set(name.path, inode.id)
    // A default ACL determines the modes of new files, which only the catalog works out.
    if (isDirectory(made) && !inode.stat.hasDefaultAcl) delegation.addDirectory(inode.id)
    return inode
  }

  async link(id: number, to: Name): Promise<Inode> {
    await this.#saveIfOpen(id)
    await this.#commit({ type: 'link', from: writable(id), to })
    this.#setName(to, id)
    return this.#session.inode(id)
  }

  async remove(place: Name, isDirectory: boolean, remover?: number): Promise<void> {
    await this.#removeName(place, { type: 'remove', place, isDirectory, ...(remover !== undefined && { remover }) })
  }

  async rename(from: Name, to: Name, isExclusive: boolean): Promise<void> {
    const { cache, delegation, writeBehind } = this.#session
    // Another client may have replaced the source, and then the names in a delegated target would be wrong.
    if (delegation.namesIn(to.at) && !delegation.namesIn(from.at)) delegation.end()
    const id = await this.#idOf(from)
    // Save first, so that a crash cannot leave the new name with missing contents.
    await this.#saveIfOpen(id)
    // A file whose deferred save has failed is missing. Report the reason, and not `ENOENT`.
    await writeBehind.drain()
    writeBehind.report()
    await this.#removeName(to, { type: 'rename', from, to, isExclusive })
    cache.deleteName(from)
    delegation.namesIn(from.at)?.delete(from.path)
    this.#setName(to, id)
    // The kernel moves its cached name, even if the file has got others since.
    const moved = cache.get(id)
    if (moved) cache.noteNamed(to, moved, true)
  }

  async setMetadata(inode: Inode, metadata: Metadata): Promise<void> {
    const session = this.#session
    const change = { type: 'set', place: writable(inode.id), atMs: Date.now(), metadata } as const
    await session.writeBehind.makeRoom()
    const file = this.#files.get(inode.id)
    // Programs set the mode and times of a file before they close it, and one commit can carry it all.
    if (file?.dirtySinceMs !== undefined && !inode.stat.isForeign) {
      file.setMetadata(metadata)
      if (file.writersCount === 0) await this.#files.save(file)
    } else if (session.delegation.covers(inode.id) && session.writeBehind.defer(change, [inode])) {
      inode.stat = withMetadata(inode.stat, metadata, change.atMs)
    } else {
      await this.#saveIfOpen(inode.id)
      await session.commit(change)
    }
  }

  /** Without `checkPath`, the file is truncated through a descriptor, and saved when that is closed. */
  async truncate(inode: Inode, sizeBytes: number, checkPath?: () => void): Promise<void> {
    const isThroughHandle = !checkPath
    writable(inode.id)
    if (!isThroughHandle)
      await this.#session.revalidate(inode, { isRead: false, isWrite: true, keepsContents: sizeBytes > 0 })
    checkPath?.()
    const file = this.#files.acquire(inode)
    file.writersCount++
    try {
      await file.truncate(sizeBytes)
      if (!isThroughHandle || this.#session.consistency === 'strict') await this.#files.save(file)
    } finally {
      file.writersCount--
      void this.#files.release(file)
    }
  }

  #createLocally(name: Name, made: NewInode, isOpened: boolean): Inode | undefined {
    const { cache, delegation } = this.#session
    const [names, parent] = [delegation.namesIn(name.at), cache.get(name.at)]
    if (!names || !parent || names.has(name.path)) return undefined
    const id = delegation.takeNumber()
    if (id === undefined) return undefined
    const atMs = Date.now()
    const { target = '', ...fields } = made
    const [times, subdirectories] = [{ modifiedMs: atMs, changedMs: atMs }, Number(isDirectory(made))]
    const stat = {
      ...fields,
      ...times,
      inode: id,
      linksCount: 1 + subdirectories,
      sizeBytes: Buffer.byteLength(target),
      version: 0,
    }
    const inode = cache.update(id, stat, { serial: 0, askedMs: performance.now() })
    inode.name = name
    const change = { type: 'create', place: name, atMs, inode: id, ...made } as const
    if (!this.#session.writeBehind.defer(change, [inode, parent], isOpened)) return undefined
    parent.stat = { ...parent.stat, ...times, linksCount: parent.stat.linksCount + subdirectories }
    return inode
  }

  async #createInCatalog(place: Name, made: NewInode): Promise<Inode> {
    const { delegation, writeBehind, queue } = this.#session
    await writeBehind.drain()
    if (isDirectory(made)) await delegation.acquire()
    // This change would overtake deferred ones, whose numbers are lower.
    const inode = isDirectory(made) && writeBehind.isEmpty ? delegation.takeNumber() : undefined
    return this.#session.inode(
      await queue.run({ type: 'create', place, atMs: Date.now(), ...made, ...(inode && { inode }) }),
    )
  }

  /** Commits a change that takes a name away from an inode, which is kept if it is open. */
  async #removeName(name: Name, change: Extract<MountChange, { readonly type: 'remove' | 'rename' }>): Promise<void> {
    const { cache, delegation, writeBehind } = this.#session
    await writeBehind.drain()
    const open = this.#files.get(await this.#idOf(name))
    const file = open && this.#files.acquire(open.inode)
    try {
      const askedMs = performance.now()
      const removed = cache.get(await this.#commit({ ...change, ...(file && { keep: file.inode.id }) }))
      // The reply describes the inode unless it is gone.
      if (removed && !file && removed.seen.askedMs < askedMs) removed.stat = { ...removed.stat, linksCount: 0 }
      cache.deleteName(name)
      delegation.namesIn(name.at)?.delete(name.path)
    } finally {
      if (file) void this.#files.release(file)
    }
  }

  async #commit(change: MountChange): Promise<number> {
    try {
      return await this.#session.commit(change)
    } catch (thrown) {
      // It may still be applied, so the delegated directories are no longer known.
      if (errnoOf(thrown) === 'EIO') this.#session.delegation.end()
      throw thrown
    }
  }

  /** Returns the inode that the kernel last found under a name, or 0. */
  async #idOf(name: Name): Promise<number> {
    return (this.#session.cache.named(name) ?? (await this.#session.lookup(name)))?.id ?? 0
  }

  #setName(name: Name, id: number): void {
    const { cache, delegation } = this.#session
    const inode = cache.get(id)
    if (inode) cache.setName(name, inode)
    delegation.namesIn(name.at)?.set(name.path, id)
  }

  async #saveIfOpen(id: number): Promise<void> {
    const file = this.#files.get(id)
    if (file) await this.#files.save(file)
  }
}

export function isDirectory({ mode }: Pick<Stat, 'mode'>): boolean {
  return (mode & FILE_TYPE.mask) === FILE_TYPE.directory
}
