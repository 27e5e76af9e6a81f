/**
 * A Git directory merges as one: its refs, packs and logs mean something only together. If both sides have changed it, the
 * live one keeps all that it has, and the branch's is saved whole beside it.
 */

import { asRoostError } from '../../../overlay/index.ts'
import { below, type Entry } from '../catalog/index.ts'
import { isUnchanged, splitPath, type Branch, type BranchEntry, type Change } from './branch.ts'
import { conflictName } from './conflict-names.ts'
import { addGitBranches } from './git-branches.ts'
import type { LiveDirectory } from './live-volume.ts'
import { hasSameAccess, narrowed, privateTo } from './metadata.ts'
import type { MoveDependencies } from './moves.ts'

/** Even `git status` rewrites an index, so a side that has changed nothing else counts as unchanged. */
const INDEX = /^(\/(modules|worktrees)(?!.*\/refs\/)\/.+)?\/index$/s

export interface RepositoryDependencies extends MoveDependencies {
  /** Runs a step, and records a refusal for the path and all changes below it. */
  attempt(path: string, step: () => Promise<void>): Promise<void>
  /** Makes the rest of the merge see a path differently. */
  override(path: string, change: Change): void
}

/** Decides about one Git directory that the branch has changed. */
export class Repository {
  readonly #dependencies: RepositoryDependencies
  readonly #branch: Branch
  readonly #path: string
  /** The live side's entries, by the branch's paths. */
  readonly #originals = new Map<string, Entry>()

  constructor(dependencies: RepositoryDependencies, path: string) {
    this.#dependencies = dependencies
    this.#branch = dependencies.branch
    this.#path = path
  }

  /** Keeps the sides apart if both have changed the repository. Returns false if its paths can merge like any others. */
  async keepApart(changedPaths: readonly string[]): Promise<boolean> {
    const { live, directories, tally, override } = this.#dependencies
    const { base, now } = this.#branch.at(this.#path)
    const ours = changedPaths.filter((path) => isContentChange(this.#branch.at(path)))
    if (ours.length === 0) return false
    const found = await directories.find(this.#path)
    if (!found && (base?.type !== 'directory' || now?.type !== 'directory')) return false
    const top = found && (await live.look(found.path))
    if (top) this.#originals.set(this.#path, top)
    const theirs = new Set<string>()
    for await (const path of this.#liveChanges(this.#path, found?.path)) theirs.add(path)
    const [hasOurWork, hasTheirWork] = [ours, [...theirs]].map((paths) => paths.some((path) => !this.#isIndex(path)))
    if (hasOurWork && hasTheirWork) {
      if (now?.type === 'directory') await this.#saveBeside(now, found)
      else tally.conflict('removed', found!.path)
      if (found && now?.type === 'directory') await addGitBranches(this.#dependencies, this.#path, found)
      return true
    }
    // The index of the side that has done the work wins.
    for (const path of ours.filter((one) => theirs.has(one) || (hasTheirWork && this.#isIndex(one)))) {
      const [change, index] = [this.#branch.at(path), this.#originals.get(path)]
      const seen = index && { ...(change.base ?? index), inode: index.inode, version: index.version }
      override(path, hasOurWork ? { ...change, base: seen } : { base: change.base, now: change.base })
    }
    return false
  }

  #isIndex(path: string): boolean {
    return INDEX.test(path.slice(this.#path.length))
  }

  /** Yields the paths that the live side has changed, without those that an interrupted merge has brought over. */
  async *#liveChanges(directory: string, liveDirectory: string | undefined): AsyncGenerator<string> {
    const listed = liveDirectory === undefined ? new Map<string, Entry>() : await this.#list(liveDirectory)
    if (!listed) return yield directory
    for (const name of new Set([...listed.keys(), ...this.#branch.namesIn(directory)])) {
      const [path, entry] = [below(directory, name), listed.get(name)]
      const livePath = entry && below(liveDirectory!, name)
      const { base, now } = this.#branch.at(path)
      if (entry) this.#originals.set(path, entry)
      if ((entry ?? base)?.type === 'directory') yield* this.#liveChanges(path, livePath)
      else if (entry ? !(await this.#isOurs(path, livePath!, entry)) : base && now) yield path
    }
  }

  /** Returns undefined if the member may not list the directory. */
  #list(path: string): Promise<Map<string, Entry> | undefined> {
    return this.#dependencies.live.list(path).catch((thrown: unknown) => {
      if (!['EACCES', 'ENOENT'].includes(asRoostError(thrown).code)) throw thrown
      return undefined
    })
  }

  async #isOurs(path: string, livePath: string, entry: Entry): Promise<boolean> {
    const { live, files } = this.#dependencies
    if (entry.version < (this.#branch.liveVersionMin ?? 0)) return true
    try {
      return (
        (await files.isKnown(path, livePath, entry)) ||
        (await live.hasContents(livePath, entry, this.#branch.at(path).now))
      )
    } catch (thrown) {
      if (!['EACCES', 'ENOENT', 'ESTALE'].includes(asRoostError(thrown).code)) throw thrown
      return false
    }
  }

  /** Uses the first conflict name that is free, or that has a copy which this branch has begun. */
  async #saveBeside(now: BranchEntry, found: LiveDirectory | undefined): Promise<void> {
    const { live, directories, tally } = this.#dependencies
    const [above, name] = splitPath(found?.path ?? this.#path)
    const parent = found ? await live.directoryAt(above) : await directories.make(above)
    const top = found ? this.#narrowed(this.#path, now) : privateTo(this.#branch, now)
    const access = await live.assignable(top)
    for (let number = 1; ; number++) {
      const savedAs = below(parent.path, conflictName(name, this.#branch.machine, number))
      const earlier = await live.look(savedAs)
      if (
        earlier &&
        !(
          earlier.type === 'directory' &&
          hasSameAccess(earlier, access) &&
          (await this.#isOwnCopy(this.#path, savedAs))
        )
      )
        continue
      await this.#copy(this.#path, top, parent, { path: savedAs, entry: earlier })
      this.#branch.onRedirected?.(this.#path, savedAs)
      return tally.conflict('changed', below(parent.path, name), savedAs)
    }
  }

  /** Reports whether all files of a live directory have the time and size of a state that the branch has had. */
  async #isOwnCopy(directory: string, copy: string): Promise<boolean> {
    const listed = await this.#list(copy)
    for (const [name, entry] of listed ?? []) {
      const path = below(directory, name)
      const states = [...Object.values(this.#branch.at(path)), ...(this.#branch.history?.statesLike(path, entry) ?? [])]
      const isOwn =
        entry.type === 'directory'
          ? await this.#isOwnCopy(path, below(copy, name))
          : states.some((state) => state?.modifiedMs === entry.modifiedMs && state.sizeBytes === entry.sizeBytes)
      if (!isOwn) return false
    }
    return listed !== undefined
  }

  /** Makes a name in the copy, and all that is below it, what the branch has at a path. */
  async #copy(
    path: string,
    now: BranchEntry | undefined,
    parent: LiveDirectory,
    target: { readonly path: string; readonly entry: Entry | undefined },
  ): Promise<void> {
    const { live } = this.#dependencies
    let { entry } = target
    if (entry?.type === 'directory') {
      await this.#fill(path, { path: target.path, inode: entry.inode })
      if (now?.type === 'directory') return
      entry = await live.look(target.path)
    } else if (await live.hasContents(target.path, entry, now)) return
    const action = now ? await live.creation(target.path, now) : ({ type: 'remove' } as const)
    await live.commit(parent, [{ path: target.path, live: entry, action }])
    if (now?.type === 'directory') await this.#fill(path, await live.directoryAt(target.path))
  }

  async #fill(directory: string, copy: LiveDirectory): Promise<void> {
    const { live, attempt } = this.#dependencies
    const listed = await live.list(copy.path)
    for (const name of new Set([...listed.keys(), ...this.#branch.namesIn(directory)])) {
      const path = below(directory, name)
      const { now } = this.#branch.at(path)
      const target = { path: below(copy.path, name), entry: listed.get(name) }
      await attempt(path, () => this.#copy(path, now && this.#narrowed(path, now), copy, target))
    }
  }

  /** Closes an entry of the copy to all from whom the live side hides its own. */
  #narrowed(path: string, now: BranchEntry): BranchEntry {
    const original = this.#originals.get(path)
    return original?.type === now.type ? narrowed(now, original) : now
  }
}

function isContentChange({ base, now }: Change): boolean {
  return !isUnchanged(base, now) && [base, now].some((entry) => entry && entry.type !== 'directory')
}
