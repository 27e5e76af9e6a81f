import { asRoostError, BoundedMap } from '../../../overlay/index.ts'
import { below, posixError, ROOT, type Entry } from '../catalog/index.ts'
import { ancestorsOf, isUnchanged, splitPath, type Branch, type BranchEntry, type Tally } from './branch.ts'
import { conflictName } from './conflict-names.ts'
import { retryIfRaced, type LiveDirectory, type LiveVolume } from './live-volume.ts'
import { exposes, hasSameAccess, metadataChanges, privateTo } from './metadata.ts'

const CACHED_COUNT_MAX = 4_096
const TOP: LiveDirectory = { path: '/', inode: ROOT }

/** Merges directories, and finds the live directory into which the contents of each go, even if it has been renamed. */
export class Directories {
  readonly #branch: Branch
  readonly #live: LiveVolume
  readonly #tally: Tally
  readonly #found = new BoundedMap<string, LiveDirectory>(CACHED_COUNT_MAX)
  readonly #made = new BoundedMap<string, Promise<LiveDirectory>>(CACHED_COUNT_MAX)

  constructor(branch: Branch, live: LiveVolume, tally: Tally) {
    this.#branch = branch
    this.#live = live
    this.#tally = tally
  }

  /** Returns the live counterpart of a directory, unless it is missing or the path leads through a link. */
  async find(path: string): Promise<LiveDirectory | undefined> {
    const known = path === '/' ? TOP : this.#found.get(path)
    if (known) return known
    const found = (await this.#findRenamed(path, (above) => this.find(above))) ?? (await this.#findByName(path))
    if (found) this.#found.set(path, found)
    return found
  }

  /** Forgets the live paths, because the merge has moved a directory that may be on them. */
  forget(): void {
    this.#found.clear()
    this.#made.clear()
  }

  /** Returns the live directory for the contents of a branch's directory. Creates it, or a conflict copy, if necessary. */
  make(path: string): Promise<LiveDirectory> {
    const made = this.#made.get(path) ?? this.#make(path)
    this.#made.set(path, made)
    return made
  }

  /** Reports whether a live path is hidden at least as well as the branch hides one of its own. */
  async hidesAsWell(livePath: string, path: string): Promise<boolean> {
    const guards = await Promise.all(ancestorsOf(livePath).map((above) => this.#live.look(above)))
    return ancestorsOf(path).every((above) => {
      const now = this.#branch.at(above).now!
      return guards.some(
        (live) => live && (live.inode === now.inode || this.#live.isPrivate(live) || !exposes(live, now)),
      )
    })
  }

  /** Merges a directory that the branch has created or changed. */
  async merge(path: string): Promise<void> {
    if (this.#branch.at(path).base?.type !== 'directory' && path !== '/') return void (await this.make(path))
    const [directory, name] = splitPath(path)
    const parent = await this.find(directory)
    if (parent) await retryIfRaced(() => this.#lookAndUpdate(path, parent, below(parent.path, name)))
    await retryIfRaced(() => this.#updateMoved(path))
  }

  /** Removes a directory that the branch has removed, if it is empty and still the same one. */
  async remove(path: string): Promise<void> {
    const [directory, name] = splitPath(path)
    const parent = await this.find(directory)
    if (!parent) return
    const livePath = below(parent.path, name)
    await retryIfRaced(async () => {
      const live = await this.#live.look(livePath)
      if (!isUnchanged(this.#branch.at(path).base, live)) return
      await this.#live.commit(parent, [{ path: livePath, live, action: { type: 'remove' } }])
      this.#tally.merged()
    }).catch((thrown: unknown) => {
      if (asRoostError(thrown).code !== 'ENOTEMPTY') throw thrown
    })
  }

  async #make(path: string): Promise<LiveDirectory> {
    const [directory, name] = splitPath(path)
    const renamed = await this.#findRenamed(path, (above) => this.make(above))
    if (renamed && (await this.#mayFill(path))) {
      this.#branch.onRedirected?.(path, renamed.path)
      return renamed
    }
    const parent = path === '/' ? TOP : await this.make(directory)
    const { base, now } = this.#branch.at(path)
    if (now?.type !== 'directory') throw posixError('ENOTDIR', path)
    const livePath = below(parent.path, name)
    return retryIfRaced(async (isLast) => {
      const live = await this.#lookAndUpdate(path, parent, livePath)
      if (live?.type === 'directory') {
        // If only the live side has opened the directory, that applies to the branch's files too.
        const isOpenedOnPurpose = base?.inode === live.inode && hasSameAccess(base, now)
        if (isOpenedOnPurpose || !(await this.#exposes(live, now))) return { path: livePath, inode: live.inode }
        if (path === '/')
          throw posixError('EACCES', path, "the volume's root is open to members from whom it was closed")
      } else if (!live || (isUnchanged(base, live) && !isLast)) {
        // The original could not be followed, so there will be two. It may have been moved to hide it.
        const isTwin = base?.inode === now.inode && (await this.#live.locate(base, path)).exists
        const made = await this.#create(parent, livePath, live, isTwin ? privateTo(this.#branch, now) : now)
        if (isTwin) this.#tally.conflict('restored', livePath)
        return made
      }
      const copy = await this.#makeCopy(parent, name, now)
      this.#branch.onRedirected?.(path, copy.path)
      return copy
    })
  }

  /** Updates a renamed directory, and reports whether it then hides its contents as well as the branch has asked. */
  async #mayFill(path: string): Promise<boolean> {
    const { base, now } = this.#branch.at(path)
    if (!base || !now) return false
    await retryIfRaced(() => this.#updateMoved(path))
    const live = await this.#live.lookFor(base)
    return live !== undefined && (hasSameAccess(base, now) || !(await this.#exposes(live, now)))
  }

  async #makeCopy(parent: LiveDirectory, name: string, now: BranchEntry): Promise<LiveDirectory> {
    for (let number = 1; ; number++) {
      const path = below(parent.path, conflictName(name, this.#branch.machine, number))
      const live = await this.#live.look(path)
      if (live && (live.type !== 'directory' || (await this.#exposes(live, now)))) continue
      const copy = live ? { path, inode: live.inode } : await this.#create(parent, path, undefined, now)
      this.#tally.conflict('changed', below(parent.path, name), path)
      return copy
    }
  }

  async #exposes(live: Entry, now: BranchEntry): Promise<boolean> {
    return !this.#live.isPrivate(live) && exposes(live, now) && exposes(live, await this.#live.assignable(now))
  }

  async #create(
    parent: LiveDirectory,
    path: string,
    live: Entry | undefined,
    now: BranchEntry,
  ): Promise<LiveDirectory> {
    await this.#live.commit(parent, [{ path, live, action: await this.#live.creation(path, now) }])
    this.#tally.merged()
    const made = await this.#live.look(path)
    if (made?.type !== 'directory' || made.mode !== (made.mode & now.mode)) throw posixError('ESTALE', path)
    return { path, inode: made.inode }
  }

  /** Returns the live entry, after giving it the metadata that only the branch has changed. */
  async #lookAndUpdate(path: string, parent: LiveDirectory, livePath: string): Promise<Entry | undefined> {
    const { base, now } = this.#branch.at(path)
    const live = await this.#live.look(livePath)
    if (!live || !now || base?.type !== 'directory' || !isUnchanged(base, live)) return live
    const changes = metadataChanges(base, now, live)
    if (Object.keys(changes).length === 0) return live
    await this.#live.commit(parent, [{ path: livePath, live, action: { type: 'set', ...changes } }])
    this.#tally.merged()
    return this.#live.look(livePath)
  }

  /** Brings over the metadata of a directory that the live side may have renamed. */
  async #updateMoved(path: string): Promise<void> {
    const { base, now } = this.#branch.at(path)
    if (base && base.inode === now?.inode && (await this.#live.update(base, now))) this.#tally.merged()
  }

  /**
   * Finds a directory that only the live side has renamed. It is not followed out of a directory that hides the branch's
   * files. `resolve` returns the live counterpart of a directory above it.
   */
  async #findRenamed(
    path: string,
    resolve: (above: string) => Promise<LiveDirectory | undefined>,
  ): Promise<LiveDirectory | undefined> {
    const { base, now } = this.#branch.at(path)
    if (path === '/' || base?.type !== 'directory' || now?.inode !== base.inode) return undefined
    const live = await this.#live.lookFor(base)
    // If the creation was never committed, the grid has given the number to another directory.
    if (!live || live.contentsMs === base.contentsMs) return undefined
    if ((await this.#findByName(path))?.inode === live.inode) return undefined
    const ancestors = ancestorsOf(path).map((above) => ({ path: above, entry: this.#branch.at(above).now! }))
    const names: string[] = []
    for (let step = await this.#live.nameOf(live.inode); step; step = await this.#live.nameOf(step.directory)) {
      const { directory, name } = step
      names.unshift(name)
      const leftCount = ancestors.findIndex(({ entry }) => entry.inode === directory)
      if (leftCount < 0) continue
      if (ancestors.slice(0, leftCount).some(({ entry }) => exposes(live, entry))) return undefined
      const common = await resolve(ancestors[leftCount]!.path)
      return common?.inode === directory ? { path: below(common.path, names.join('/')), inode: live.inode } : undefined
    }
    return undefined
  }

  async #findByName(path: string): Promise<LiveDirectory | undefined> {
    const [directory, name] = splitPath(path)
    const parent = await this.find(directory)
    if (!parent) return undefined
    const livePath = below(parent.path, name)
    const live = await this.#live.look(livePath)
    return live?.type === 'directory' ? { path: livePath, inode: live.inode } : undefined
  }
}
