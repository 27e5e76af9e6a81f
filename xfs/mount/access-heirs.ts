import { isDeepStrictEqual } from 'node:util'
import { commonMode, FILE_TYPE, ROOT, type HiddenAccess } from '../protocol/index.ts'
import type { FileTable } from './files/index.ts'
import { errnoOf } from './fuse/index.ts'
import { Lookalikes } from './lookalikes.ts'
import { RecentMap, writable, type Inode, type Name, type Session } from './session/index.ts'

/**
 * Programs on a mount see a file's mode, but neither its group nor its ACL. A program that copies the mode to a new file
 * would hand the group bits to the directory's group. So the mount recognises the usual ways of copying a mode, and lets
 * the new file, the heir, have the group and ACL of the original too.
 */

const REMEMBERED_COUNT_MAX = 10_000
/** How long a program may still be using a mode that another client has changed. */
const FORMER_MODE_MS = 10_000
const REFUSALS: ReadonlySet<string | undefined> = new Set(['EPERM', 'EACCES'])

/** Passes groups and ACLs on to the files that programs create as copies of others or in their place. */
export class AccessHeirs {
  readonly #session: Session
  readonly #files: FileTable
  readonly #lookalikes: Lookalikes
  /** The file that a thread was reading when it created each file. */
  readonly #createdFrom = new RecentMap<number, { readonly id: number; readonly thread: number }>(REMEMBERED_COUNT_MAX)
  /** The entries whose original has been found. Later changes to their rights must stand. */
  readonly #matched = new RecentMap<number, true>(REMEMBERED_COUNT_MAX)
  /** The entries that this mount has created and not renamed since, with the original whose name they took, or 0. */
  readonly #created = new RecentMap<number, number>(REMEMBERED_COUNT_MAX)
  /** The file that each thread has last opened for reading. */
  readonly #read = new RecentMap<number, number>(REMEMBERED_COUNT_MAX)
  /** The file that each thread has last renamed, with its old name. */
  readonly #movedAway = new RecentMap<number, { readonly id: number; readonly name: Name }>(REMEMBERED_COUNT_MAX)
  /** The private directory that each thread has just made. */
  readonly #made = new RecentMap<number, number>(REMEMBERED_COUNT_MAX)
  /** For each of those, the directory that its thread opened next. */
  readonly #listedAfter = new RecentMap<number, number>(REMEMBERED_COUNT_MAX)

  constructor(session: Session, files: FileTable) {
    this.#session = session
    this.#files = files
    this.#lookalikes = new Lookalikes(session.cache)
  }

  noteRead(id: number, thread: number): void {
    this.#read.set(thread, id)
    this.#noteOpened(id)
  }

  noteDirectoryMade(id: number, mode: number, thread: number): void {
    this.#created.set(id, 0)
    if ((mode & 0o077) === 0) this.#made.set(thread, id)
    else this.#made.delete(thread)
  }

  noteDirectoryOpened(id: number, thread: number): void {
    const made = this.#made.get(thread)
    this.#made.delete(thread)
    if (made !== undefined && made !== id) this.#listedAfter.set(made, id)
    this.#noteOpened(id)
  }

  noteRenamed(id: number, name: Name, thread: number): void {
    this.#created.delete(id)
    this.#movedAway.set(thread, { id, name })
  }

  /** Handles a file that takes the name of one that its creator has just renamed, as in vim. */
  async afterCreate(heir: Inode, thread: number): Promise<void> {
    const original = heir.name && this.#takeMovedFrom(heir.name, thread)
    const mode = heir.stat.mode & 0o7777
    // The umask may have removed bits, and a default ACL may have added some for the group.
    const isCopied = original && shownModes(original).some((shown) => (mode & ~shown & 0o007) === 0)
    this.#created.set(heir.id, isCopied ? original.id : 0)
    const read = this.#files.get(this.#read.get(thread) ?? 0)
    if (read) this.#createdFrom.set(heir.id, { id: read.inode.id, thread })
    if (!isCopied) return
    const allowed = await this.#inherit(heir, original, mode)
    if (allowed !== (heir.stat.mode & 0o7777)) await this.#setMode(heir, allowed)
  }

  /** Handles a mode that comes from a file that the thread is copying, as in `cp -p`. Returns the mode to set. */
  async beforeChmod(heir: Inode, mode: number, thread: number): Promise<number> {
    if (heir.stat.isForeign) return mode
    if (heir.id === ROOT) return this.#beforeRootChmod(heir, mode)
    if (!isFile(heir)) return this.#beforeDirectoryChmod(heir, mode)
    const predecessor = this.#session.cache.get(this.#created.get(heir.id) ?? 0)
    if (predecessor?.stat.linksCount && shownModes(predecessor).includes(mode))
      return this.#inherit(heir, predecessor, mode, { isChmod: true })
    const open = this.#files.get(heir.id)?.writersCount ? this.#files.get(this.#read.get(thread) ?? 0) : undefined
    // gzip closes the original before it sets the mode.
    const from = this.#createdFrom.get(heir.id)
    const closed = from?.thread === thread ? this.#session.cache.get(from.id) : undefined
    const original = [open?.inode, closed].find((one) => one && one !== heir && isCopiedMode(one, mode))
    if (!original) return this.#inheritFromLookalike(heir, mode)
    this.#createdFrom.delete(heir.id)
    return this.#inherit(heir, original, mode, { isChmod: true })
  }

  /** Keeps a private volume closed. `rsync -a`, `cp -a` and `tar` give their destination the mode of their source. */
  #beforeRootChmod({ stat }: Inode, mode: number): number {
    const kept = (stat.mode & 0o007) === 0 ? mode & (stat.mode | ~0o077) : mode
    if (kept !== mode)
      this.#session.log("the volume's root stays closed to other members; share it with `roost fs chmod`")
    return kept
  }

  /** Handles an entry that is created with its original's mode and then gets its time, like a directory in `rsync -a`. */
  async afterTimeSet(heir: Inode): Promise<void> {
    const mode = this.#files.statOf(heir).mode & 0o7777
    const allowed = await this.#inheritFromLookalike(heir, mode)
    if (allowed !== (this.#files.statOf(heir).mode & 0o7777)) await this.#setMode(heir, allowed)
  }

  /** Handles a new file that replaces one with the same mode, as in `sed -i`. */
  async beforeRename(id: number, from: Name, to: Name, thread: number): Promise<void> {
    const { cache } = this.#session
    const [heir, original] = [cache.get(id), cache.get(cache.named(to)?.id ?? 0) ?? this.#takeMovedFrom(to, thread)]
    if (!heir || !original || original === heir || !isFile(original) || this.#created.get(id) === undefined) return
    const mode = heir.stat.mode & 0o7777
    if (!shownModes(original).includes(mode)) return
    const allowed = await this.#inherit(heir, original, mode, { directory: from.at })
    if (allowed !== (heir.stat.mode & 0o7777)) await this.#setMode(heir, allowed)
  }

  /** `cp -a` makes a private directory, lists the original, copies its entries, and then sets its time and its mode. */
  async #beforeDirectoryChmod(heir: Inode, mode: number): Promise<number> {
    const original = this.#session.cache.get(this.#listedAfter.get(heir.id) ?? 0)
    if (original?.stat.modifiedMs !== heir.stat.modifiedMs || !shownModes(original).includes(mode))
      return this.#inheritFromLookalike(heir, mode)
    this.#listedAfter.delete(heir.id)
    return this.#inherit(heir, original, mode, { isChmod: true })
  }

  #noteOpened(id: number): void {
    const inode = this.#session.cache.get(id)
    if (inode && isGroupSpecial(inode.stat.mode)) this.#lookalikes.noteOpened(inode)
  }

  /** Returns the mode to set. If the possible originals differ in their rights, it has only those that everyone had. */
  async #inheritFromLookalike(heir: Inode, mode: number): Promise<number> {
    if (!isGroupSpecial(mode) || this.#created.get(heir.id) === undefined || this.#matched.get(heir.id)) return mode
    const stat = this.#files.statOf(heir)
    const originals = this.#lookalikes.originalsOf(heir, { ...stat, mode: (stat.mode & FILE_TYPE.mask) | mode })
    const all = originals.length > 1 ? await Promise.all(originals.map((one) => this.#accessOf(one))) : []
    const known = all.filter((access) => access !== undefined)
    const original = originals.find((_, at) => all.length === 0 || all[at])
    if (!original) return mode
    if (known.every((access) => isDeepStrictEqual(access, known[0]))) return this.#inherit(heir, original, mode)
    const path = this.#session.cache.pathOf(heir)
    this.#session.log(`${path} may be a copy of several entries, so it has only the rights that everyone had`)
    return known.reduce((common, { members }) => commonMode(common, members), mode)
  }

  /**
   * Gives the heir the group and ACL of the original, and returns the mode that the caller must then set. With
   * `directory`, does nothing if the heir has been given other rights than it inherited there.
   */
  async #inherit(
    heir: Inode,
    original: Inode,
    copiedMode: number,
    { directory, isChmod }: { readonly directory?: number; readonly isChmod?: true } = {},
  ): Promise<number> {
    const session = this.#session
    const [wanted, actual] = await Promise.all([this.#accessOf(original), this.#accessOf(heir)])
    if (!wanted || !actual) return copiedMode
    this.#matched.set(heir.id, true)
    const mode = currentMode(original, copiedMode)
    // A mode that was not set explicitly may match by chance, and then stays as on a local disk.
    if (isDeepStrictEqual(wanted, actual)) return isChmod ? mode : copiedMode
    if (directory !== undefined) {
      const { access, defaultMembers = {} } = await session.view(directory, { type: 'details' })
      if (!isDeepStrictEqual(actual, { ...access, members: defaultMembers })) return copiedMode
    }
    try {
      if (!session.volume.isOffline) {
        await session.setAccess(heir.id, wanted)
        await session.view(heir.id, { type: 'stat' })
        return mode
      }
    } catch (thrown) {
      if (!REFUSALS.has(errnoOf(thrown))) throw thrown
    }
    const [path, from] = [heir, original].map((inode) => session.cache.pathOf(inode))
    session.log(`${path} could not get the group and ACL of ${from}, so it has only the rights that everyone had`)
    return commonMode(mode, wanted.members)
  }

  /** Returns undefined if the file is gone. */
  async #accessOf(inode: Inode): Promise<HiddenAccess | undefined> {
    const { cache, delegation } = this.#session
    // A delegated file has its directory's group and no ACL. Asking about the file itself would force its commit.
    const asked = cache.lineageOf(inode.id).find(({ id }) => !delegation.covers(id)) ?? inode
    try {
      const { access } = await this.#session.view(asked.id, { type: 'details' })
      return access && asked !== inode ? { ...access, members: {} } : access
    } catch (thrown) {
      if (errnoOf(thrown) === 'ESTALE') return undefined
      throw thrown
    }
  }

  #takeMovedFrom({ at, path }: Name, thread: number): Inode | undefined {
    const moved = this.#movedAway.get(thread)
    if (moved?.name.at !== at || moved.name.path !== path) return undefined
    this.#movedAway.delete(thread)
    const inode = this.#session.cache.get(moved.id)
    return inode && isFile(inode) && inode.stat.linksCount > 0 ? inode : undefined
  }

  #setMode(inode: Inode, mode: number): Promise<unknown> {
    Object.assign(inode, { ownMode: mode, former: undefined })
    return this.#session.commit({ type: 'set', place: writable(inode.id), atMs: Date.now(), metadata: { mode } })
  }
}

function isFile({ stat }: Inode): boolean {
  return (stat.mode & FILE_TYPE.mask) === FILE_TYPE.file
}

/** Asking about every file would slow down `cp -a`, so a group that has the same rights as others is trusted. */
function isGroupSpecial(mode: number): boolean {
  return ((mode >> 3) & 7) !== (mode & 7)
}

function isCopiedMode(original: Inode, mode: number): boolean {
  const shown = shownModes(original)
  // vim gives its swap file the read bits of the original.
  const isCopied = shown.some((one) => mode === one || mode === ((one & 0o044) | 0o600))
  return isCopied && (isGroupSpecial(mode) || shown.length > 1)
}

/** Returns the modes that a program may have seen: the current one, and one that another client has just changed. */
function shownModes({ stat, former }: Inode): number[] {
  const isRecent = former !== undefined && performance.now() - former.untilMs < FORMER_MODE_MS
  return [stat.mode, ...(isRecent ? [former.mode] : [])].map((mode) => mode & 0o7777)
}

/** Corrects a mode that was copied from outdated attributes, and otherwise limits it to the original's. */
function currentMode(original: Inode, copied: number): number {
  const [current = 0, former] = shownModes(original)
  if (copied !== former) return copied & (current | ~0o077)
  return current & (copied | (copied & 0o070 ? ~0o007 : ~0o077))
}
