/**
 * Merges a branch of a volume into the live one, path by path, by comparing both with the state from which they
 * diverged. Like Coda's reintegration (Kistler and Satyanarayanan, 1992), it applies what only the branch has changed.
 * Unlike it, it compares states instead of replaying a log, and never stops at a conflict: the live file keeps its name,
 * and the branch's is saved beside it. Each step is one conditional command, so a merge never overwrites a concurrent
 * writer, and can be interrupted and repeated. Renames come first (moves.ts), then Git directories
 * (repositories.ts). A merge never makes data readable by more members.
 */

import { asRoostError, gitDirectoryOf, type RoostError } from '../../../overlay/index.ts'
import type { ConflictKind } from '../catalog/index.ts'
import { splitPath, type Branch, type Change, type MergeConflict, type Tally } from './branch.ts'
import { Directories } from './directories.ts'
import { fileSetOf, isSharedMemory, type FileSet } from './file-sets.ts'
import { Files } from './files.ts'
import { LiveVolume, recordConflict, retryIfRaced, type MergeTarget } from './live-volume.ts'
import { asPrivate, hasAccessConflict, hasSameAccess, intersection, withAccess } from './metadata.ts'
import { Moves, type MoveDependencies } from './moves.ts'
import { Repository } from './repositories.ts'

/** The errors that concern one path. Any other ends the merge. */
const REFUSALS = /^(E[A-Z]+|OBJECT_\w+|STORES_UNREACHABLE|QUOTA_EXCEEDED|DENIED|FILE_ARCHIVED)$/

export interface MergeReport {
  /** The number of entries that this run has created, changed or removed, without copies of conflicting files. */
  readonly mergedCount: number
  readonly conflicts: readonly MergeConflict[]
  /** The branch's paths that are not merged. The branch must be kept unless there are none. */
  readonly refused: readonly { readonly path: string; readonly code: RoostError['code']; readonly reason: string }[]
}

/** Merges a branch. Throws if the volume cannot be used at all, as without a quorum or its key; repeat it later then. */
export async function mergeBranch(branch: Branch, target: MergeTarget): Promise<MergeReport> {
  return new Merge(branch, target).run()
}

class Merge implements Tally {
  readonly #branch: Branch
  readonly #target: MergeTarget
  readonly #live: LiveVolume
  readonly #directories: Directories
  readonly #files: Files
  readonly #conflicts = new Map<string, MergeConflict>()
  /** The conflicts that the volume does not list yet. */
  readonly #unrecorded: MergeConflict[] = []
  readonly #refused: MergeReport['refused'][number][] = []
  /** The first refusal of each inode of the branch. */
  readonly #refusedInodes = new Map<number, RoostError>()
  /** The databases that one of their files has already brought up. */
  readonly #databases = new Set<string>()
  /** The new paths of the entries that could not be moved. */
  readonly #copied = new Set<string>()
  /** The paths that an earlier step has partly settled. */
  readonly #overrides = new Map<string, Change>()
  #mergedCount = 0

  constructor(branch: Branch, target: MergeTarget) {
    this.#branch = { ...branch, at: (path) => this.#overrides.get(path) ?? this.#guarded(path, branch.at(path)) }
    this.#target = target
    this.#live = new LiveVolume(target)
    this.#directories = new Directories(this.#branch, this.#live, this)
    this.#files = new Files(this.#branch, this.#live, this.#directories, this)
  }

  merged(count = 1): void {
    this.#mergedCount += count
  }

  conflict(kind: ConflictKind, path: string, savedAs?: string): void {
    const key = savedAs ?? `${kind} ${path}`
    if (this.#conflicts.has(key)) return
    const conflict = { kind, path, ...(savedAs && { savedAs }) }
    this.#conflicts.set(key, conflict)
    this.#unrecorded.push(conflict)
  }

  async run(): Promise<MergeReport> {
    const parts = {
      branch: this.#branch,
      live: this.#live,
      directories: this.#directories,
      files: this.#files,
      tally: this,
    }
    const moves = this.#branch.trees && new Moves(parts, this.#branch.trees)
    const isInRepository = (paths: readonly string[]): boolean => paths.some((path) => gitDirectoryOf(path))
    for await (const path of moves?.run((paths) => !isInRepository(paths)) ?? []) this.#copied.add(path)
    const apart = await this.#separateRepositories(parts)
    const isApart = (path: string): boolean => apart.has(gitDirectoryOf(path) ?? '')
    for await (const path of moves?.run((paths) => isInRepository(paths) && !paths.some(isApart)) ?? [])
      this.#copied.add(path)
    // Removals come last, so that a copied file has its new name before it loses the old one.
    const [removed, emptied]: [string[], string[]] = [[], []]
    for (const path of this.#branch.changedPaths()) {
      const { base, now } = this.#branch.at(path)
      if (isApart(now?.type === 'directory' ? `${path}/` : path)) continue
      await this.#narrowPermissions(path)
      if (now?.type === 'directory') await this.#mergeDirectory(path, now.inode)
      else if (base?.type === 'directory') emptied.push(path)
      else if (!now) removed.push(path)
      else if (!isSharedMemory(this.#branch, path)) await this.#mergeFile(path)
    }
    for (const path of removed) await this.#mergeFile(path)
    for (const path of emptied.toReversed())
      if (this.#branch.at(path).now) await this.#mergeFile(path)
      else if (!this.#refusedInodes.has(this.#branch.at(path).base?.inode ?? 0))
        await this.#try(path, () => this.#directories.remove(path))
    await moves?.noteRemains()
    await this.#recordConflicts()
    return { mergedCount: this.#mergedCount, conflicts: [...this.#conflicts.values()], refused: this.#refused }
  }

  /** Returns the Git directories whose paths must not merge one by one. */
  async #separateRepositories(parts: MoveDependencies): Promise<Set<string>> {
    const inside = [...this.#branch.changedPaths()].filter((path) => gitDirectoryOf(path))
    const apart = new Set<string>()
    for (const [top, paths] of Map.groupBy(inside, (path) => gitDirectoryOf(path)!)) {
      const attempt = async (path: string, step: () => Promise<void>): Promise<void> => {
        const refusal = await this.#try(path, step)
        if (refusal) for (const one of paths) if (one.startsWith(`${path}/`)) this.#refuse(one, refusal)
      }
      const override = (path: string, change: Change): void => void this.#overrides.set(path, change)
      apart.add(top)
      await attempt(top, async () => {
        if (!(await new Repository({ ...parts, attempt, override }, top).keepApart(paths))) apart.delete(top)
      })
    }
    return apart
  }

  /** If both sides have changed the permissions of an entry, leaves it only those that both allow. */
  async #narrowPermissions(path: string): Promise<void> {
    const { base, now } = this.#branch.at(path)
    if (!base || base.inode !== now?.inode || hasSameAccess(base, now)) return
    await retryIfRaced(async () => {
      const live = await this.#live.lookFor(base)
      if (!live || !hasAccessConflict(base, now, live)) return
      const access = intersection(live, now)
      if (!hasSameAccess(access, live)) await this.#live.set(live, { access })
      this.#overrides.set(path, { base: withAccess(base, access), now: withAccess(now, access) })
      const location = await this.#live.locate(base, path)
      if (location.path) this.conflict('permissions', location.path)
    }).catch((thrown: unknown) => {
      // The entry has a new owner, so the branch's changes to its contents will be saved in a copy.
      if (!['EPERM', 'EACCES'].includes(asRoostError(thrown).code)) throw thrown
    })
  }

  #refuse(path: string, { code, message: reason }: RoostError): void {
    this.#refused.push({ path, code, reason })
  }

  async #recordConflicts(): Promise<void> {
    for (const conflict of this.#unrecorded.splice(0))
      await recordConflict(this.#target.volume, this.#branch.machine, conflict)
  }

  /** Makes a copy private, because the live side may have closed the original. */
  #guarded(path: string, change: Change): Change {
    const { base, now } = change
    if (!now || this.#copied.size === 0 || base?.inode === now.inode) return change
    for (let above = path; above !== '/'; [above] = splitPath(above))
      if (this.#copied.has(above)) return { base, now: asPrivate(now) }
    return change
  }

  async #mergeDirectory(path: string, inode: number): Promise<void> {
    const refusal = await this.#try(path, () => this.#directories.merge(path))
    if (refusal) this.#refusedInodes.set(inode, refusal)
  }

  async #mergeFile(path: string): Promise<void> {
    const set = fileSetOf(this.#branch, path)
    if (this.#databases.has(set.path)) return
    if (set.members.some(({ suffix, base, now }) => suffix && (base ?? now))) this.#databases.add(set.path)
    const refusal = await this.#try(path, async () => {
      this.#requireNewName(set)
      await this.#files.merge(set)
    })
    for (const { now } of set.members) if (refusal && now) this.#refusedInodes.set(now.inode, refusal)
  }

  /** Keeps the old name of a file whose new name was refused. */
  #requireNewName({ members: [{ base, now }] }: FileSet): void {
    const refusal = base && base.inode !== now?.inode && this.#refusedInodes.get(base.inode)
    if (refusal) throw refusal
  }

  /** Runs the step for a path. Records and returns its refusal, if any. */
  async #try(path: string, step: () => Promise<void>): Promise<RoostError | undefined> {
    try {
      await step()
      await this.#recordConflicts()
      return undefined
    } catch (thrown) {
      const error = asRoostError(thrown)
      if (!REFUSALS.test(error.code)) throw thrown
      this.#refuse(path, error)
      return error
    } finally {
      this.#live.abandonUploads()
    }
  }
}
