import { asRoostError } from '../../../overlay/index.ts'
import { below, type ConflictKind, type Entry, type MergeAction } from '../catalog/index.ts'
import { isUnchanged, splitPath, type Branch, type BranchEntry, type Tally } from './branch.ts'
import { conflictName } from './conflict-names.ts'
import type { Directories } from './directories.ts'
import type { FileSet, SetMember } from './file-sets.ts'
import { retryIfRaced, type LiveDirectory, type LiveVolume } from './live-volume.ts'
import { hasMetadataConflict, hasSameAccess, metadataChanges, narrowed, privateTo } from './metadata.ts'

/** The live entry is full, pinned or sealed. */
const UNCHANGEABLE: ReadonlySet<string> = new Set(['ENOTEMPTY', 'EBUSY', 'EROFS'])
const CLOSED: ReadonlySet<string> = new Set(['EACCES', 'EPERM'])
/** The branch's entry can still be saved beside the live one. */
const IRREPLACEABLE: ReadonlySet<string> = new Set([...UNCHANGEABLE, ...CLOSED])

/** A member of a set, with the live entry that has its name. */
interface Compared extends SetMember {
  readonly path: string
  readonly live: Entry | undefined
}

/** Merges files and links. */
export class Files {
  readonly #branch: Branch
  readonly #live: LiveVolume
  readonly #directories: Directories
  readonly #tally: Tally

  constructor(branch: Branch, live: LiveVolume, directories: Directories, tally: Tally) {
    this.#branch = branch
    this.#live = live
    this.#directories = directories
    this.#tally = tally
  }

  async merge(set: FileSet): Promise<void> {
    const [path, name] = splitPath(set.path)
    const hasEdits = set.members.some(({ base, now }) => now && !isUnchanged(base, now))
    if (hasEdits && (await this.#followRename(set))) return
    const directory = await (hasEdits ? this.#directories.make(path) : this.#directories.find(path))
    if (!directory) return this.#updateMoved(set.members)
    await this.#mergeAt(directory, name, set, IRREPLACEABLE)
  }

  /** Merges an edit of a file that the live side has renamed. Returns false if it is still in its place, or gone. */
  async #followRename(set: FileSet): Promise<boolean> {
    const [{ base, now }] = set.members
    if (base?.type !== 'file' || now?.type !== 'file') return false
    // An editor saves by replacing the file, which is the same as an edit unless it has other names.
    if (now.inode !== base.inode && (base.linksCount > 1 || !this.#isNew(now))) return false
    const [above, name] = splitPath(set.path)
    const home = await this.#directories.find(above)
    const successor = home && (await this.#live.look(below(home.path, name)))
    if (successor?.inode === base.inode) return false
    const { exists, path } = await this.#live.locate(base, set.path)
    if (!exists) return false
    const moved = path === undefined ? undefined : await this.#live.look(path)
    // If the creation was never committed, the grid has given the number to another file.
    const isSameFile =
      moved?.type === 'file' && (moved.version !== base.version || moved.modifiedMs === base.modifiedMs)
    if (path !== undefined && isSameFile) {
      const [directory, newName] = splitPath(path)
      // Or it renames the file to a backup first, in which case the edit conflicts with the successor.
      const isBackup = successor && this.#isNew(successor) && directory === home?.path
      if (isBackup) {
        await this.#mergeAt(
          home,
          name,
          mapVersions(set, (one) => narrowed(one, moved)),
          IRREPLACEABLE,
        )
        return true
      }
      const inPlace = mapVersions(set, (one) => (one === now ? { ...now, inode: base.inode, owner: base.owner } : one))
      if (await this.#directories.hidesAsWell(path, set.path))
        try {
          for (const { suffix } of set.members) this.#branch.onRedirected?.(set.path + suffix, path + suffix, true)
          await this.#mergeAt(
            await this.#live.directoryAt(directory),
            newName,
            now.inode === base.inode ? set : inPlace,
            UNCHANGEABLE,
          )
          return true
        } catch (thrown) {
          if (!CLOSED.has(asRoostError(thrown).code)) throw thrown
        }
    }
    const closed = mapVersions(set, (one) => privateTo(this.#branch, one))
    await this.#saveBeside(await this.#directories.make(above), name, closed, undefined, 'closed')
    return true
  }

  #isNew({ inode }: Entry): boolean {
    return this.#branch.trees?.base.has(inode) !== true
  }

  /** Merges a set with the live files of a name. After one of the errors `copiedAfter`, saves it beside them. */
  #mergeAt(directory: LiveDirectory, name: string, set: FileSet, copiedAfter: ReadonlySet<string>): Promise<void> {
    const hasEdits = set.members.some(({ base, now }) => now && !isUnchanged(base, now))
    return retryIfRaced(async (isLast) => {
      const members = await this.#look(set, below(directory.path, name))
      await this.#updateMoved(set.members.filter(({ base }, at) => base?.inode !== members[at]?.live?.inode))
      const isChanged = members.some(({ base, now }) => !isUnchanged(base, now))
      if (!isChanged) return this.#commit(directory, members, async (member) => updateOf(member))
      if (hasEdits && members.every(({ live }) => !live)) return this.#create(directory, members)
      const differing = await this.#differing(members)
      if (differing.every((member) => this.#isReplaceable(member)) && (differing.length === 0 || !isLast))
        try {
          return await this.#commit(directory, members, async (member) =>
            differing.includes(member) ? this.#replacement(member) : updateOf(member),
          )
        } catch (thrown) {
          if (!hasEdits || differing.length === 0 || !copiedAfter.has(asRoostError(thrown).code)) throw thrown
        }
      if (hasEdits) await this.#saveBeside(directory, name, set, members[0]?.live)
      else await this.#noteKept(directory, set, differing)
    })
  }

  /**
   * Creates a set whose names are free. An edit beats a deletion, but the file is then private: the live side may have
   * moved it somewhere closed, and replaced it there.
   */
  async #create(directory: LiveDirectory, members: readonly Compared[]): Promise<void> {
    const [main] = members
    const isRestored = main?.base?.type === 'file' && main.now !== undefined
    await this.#commit(directory, members, async ({ path, now }) =>
      now ? this.#live.creation(path, now, isRestored ? privateTo(this.#branch, now) : now) : KEEP,
    )
    if (isRestored) this.#tally.conflict('restored', main.path)
  }

  /** Reports whether a live file or link is one that the branch has had at its path, and so may be replaced. */
  async isKnown(branchPath: string, path: string, live: Entry): Promise<boolean> {
    const compared = { ...this.#branch.at(branchPath), suffix: '', path, live }
    return isUnchanged(await this.#commonBase(branchPath, compared), live)
  }

  /** Brings over the metadata of files that the live side may have renamed. */
  async #updateMoved(members: readonly SetMember[]): Promise<void> {
    for (const { base, now } of members) {
      if (base?.type !== 'file' || !now || !isUnchanged(base, now)) continue
      if (await retryIfRaced(() => this.#live.update(base, now))) this.#tally.merged()
    }
  }

  /**
   * Reports the removals that have lost to live edits. If the branch wrote the file before it removed it, that version
   * is saved too, because the removal may have relied on it: `git gc` removes a ref that it has copied elsewhere.
   */
  async #noteKept(directory: LiveDirectory, set: FileSet, differing: readonly Compared[]): Promise<void> {
    const [{ base }] = set.members
    const last = this.#branch.history?.lastAt(set.path)
    for (const { path, suffix, base: removed, now, live } of differing) {
      if (!removed || now || !live) continue
      const isWritten = !suffix && last && !isUnchanged(base, last) && !(await this.#live.hasContents(path, live, last))
      if (isWritten)
        await this.#saveBeside(
          directory,
          splitPath(set.path)[1],
          { path: set.path, members: [{ base, now: last, suffix }] },
          live,
          'removed',
        )
      else this.#tally.conflict('removed', path)
    }
  }

  #look(set: FileSet, mainPath: string): Promise<Compared[]> {
    return Promise.all(
      set.members.map(async (member) => {
        const path = mainPath + member.suffix
        const compared = { ...member, path, live: await this.#live.look(path) }
        return { ...compared, base: await this.#commonBase(set.path + member.suffix, compared) }
      }),
    )
  }

  /** Returns the state from which the two sides have diverged. That is the live one, if the branch has had it too. */
  async #commonBase(branchPath: string, { path, base, now, live }: Compared): Promise<Entry | undefined> {
    const { history } = this.#branch
    if (!history || !live || live.type === 'directory' || isUnchanged(base, live)) return base
    const identity = { inode: live.inode, version: live.version }
    if (history.precedesBase(branchPath, live)) return { ...(base ?? now ?? live), type: live.type, ...identity }
    for (const state of history.statesLike(branchPath, live))
      if (await this.#live.hasContents(path, live, state)) return { ...state, ...identity }
    return base
  }

  async #differing(members: readonly Compared[]): Promise<Compared[]> {
    const differing: Compared[] = []
    for (const member of members) {
      const { path, base, now, live } = member
      const isUntouched = isUnchanged(base, now) && isUnchanged(base, live)
      if (!isUntouched && !(await this.#live.hasContents(path, live, now))) differing.push(member)
    }
    return differing
  }

  /** Reports whether the live side has left an entry alone. */
  #isReplaceable({ base, now, live }: Compared): boolean {
    if (base && now && live && base.type === now.type && hasMetadataConflict(base, now, live)) return false
    if (isUnchanged(base, live)) return true
    const { liveVersionMin = 0 } = this.#branch
    const isSameFile = live?.type === 'file' && now?.type === 'file' && live.inode === now.inode
    return isSameFile && live.version < liveVersionMin && hasSameAccess(live, now)
  }

  async #replacement({ path, base, now, live }: Compared): Promise<MergeAction> {
    if (!now) return { type: 'remove' }
    if (live?.type !== 'file' || now.type !== 'file') return this.#live.creation(path, now)
    const changes = metadataChanges(base ?? live, now, live)
    // Writing in place would also change the other hard links of a file that the branch has replaced.
    if (now.inode !== live.inode) return this.#live.creation(path, now, changes.access ?? live)
    return { type: 'write', ...changes, modifiedMs: now.modifiedMs, ...(await this.#live.upload(path, now)) }
  }

  /** Saves a set under the first conflict name that is free, unless an earlier one already has its contents. */
  async #saveBeside(
    directory: LiveDirectory,
    name: string,
    set: FileSet,
    original: Entry | undefined,
    kind: ConflictKind = 'changed',
  ): Promise<void> {
    const spareBytes = Math.max(...set.members.map(({ suffix }) => suffix.length))
    for (let number = 1; ; number++) {
      const savedAs = below(directory.path, conflictName(name, this.#branch.machine, number, spareBytes))
      const copies = (await this.#look(set, savedAs)).map((copy) => ({ ...copy, base: undefined }))
      if (copies.every(({ live }) => !live)) {
        const steps = []
        for (const { path, live, now } of copies) {
          const access = now?.type === 'file' && original?.type === 'file' ? narrowed(now, original) : now
          steps.push({ path, live, action: now ? await this.#live.creation(path, now, access) : KEEP })
        }
        await this.#live.commit(directory, steps)
      } else if ((await this.#differing(copies)).length > 0) continue
      for (const { suffix } of set.members) this.#branch.onRedirected?.(set.path + suffix, savedAs + suffix)
      return this.#tally.conflict(kind, below(directory.path, name), savedAs)
    }
  }

  async #commit(
    directory: LiveDirectory,
    members: readonly Compared[],
    actionOf: (member: Compared) => Promise<MergeAction>,
  ): Promise<void> {
    const steps = []
    for (const member of members) steps.push({ ...member, action: await actionOf(member) })
    const changedCount = steps.filter(({ action }) => action.type !== 'keep').length
    if (changedCount === 0) return
    await this.#live.commit(directory, steps)
    this.#tally.merged(changedCount)
  }
}

const KEEP: MergeAction = { type: 'keep' }

/** Changes the branch's side of each member. */
function mapVersions({ path, members: [main, ...logs] }: FileSet, change: (now: BranchEntry) => BranchEntry): FileSet {
  const changed = (member: SetMember): SetMember => ({ ...member, now: member.now && change(member.now) })
  return { path, members: [changed(main), ...logs.map(changed)] }
}

/** Returns the action that brings over only the branch's metadata. */
function updateOf({ base, now, live }: Compared): MergeAction {
  if (base?.type !== 'file' || now?.type !== 'file' || live?.inode !== base.inode) return KEEP
  const changes = metadataChanges(base, now, live)
  return Object.keys(changes).length > 0 ? { type: 'set', ...changes } : KEEP
}
