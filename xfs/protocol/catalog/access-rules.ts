import { RoostError } from '../../../overlay/index.ts'
import { closedLike, type Permissions } from './access.ts'
import { directoriesUpFrom, membersIn, narrowedMode, placed, placesOfInode, reaches, type Placed } from './audience.ts'
import type { EntryName } from './entry-names.ts'
import { locate, type Trash } from './history/index.ts'
import { posixError } from './posix.ts'
import type { Trashed } from './rows.ts'
import type { Snapshots } from './snapshots.ts'
import { ROOT, type ExistingPath, type Tree } from './tree.ts'

interface AccessState {
  readonly tree: Tree
  readonly trash: Trash
  readonly snapshots: Snapshots
}

/** How an entry of the trash comes back. */
export interface Undeletion {
  /** Whether directories that have to be made for it are private. */
  readonly isGuarded: boolean
  /** Returns the mode for it in a directory. `current` is the entry after its own directories have been restored. */
  modeAt(directory: number, current: Trashed): number
}

/**
 * Keeps the invariant that data becomes readable by more members only when someone who may do so changes permissions,
 * or puts it in another place. Overwriting, removing, restoring and undeleting never have that effect.
 */
export class AccessRules {
  readonly #state: AccessState

  constructor(state: AccessState) {
    this.#state = state
  }

  /** Throws unless an inode can be given a group or an ACL. */
  requireShareable({ inode, path }: Pick<ExistingPath, 'inode' | 'path'>): void {
    if (this.#state.tree.inode(inode).type !== 'directory')
      throw new RoostError('ENOTDIR', `${path}: a file has the group and ACL of its directory`, {
        hint: 'change those of the directory, move the file to a directory of its own, or close it with `roost fs chmod 600`',
      })
  }

  /** Throws if a member could get to read a file by giving it a name in another directory. */
  requireMovable({ inode, directory, path }: ExistingPath, to: number, by: number): void {
    const { tree } = this.#state
    const { type, mode } = tree.inode(inode)
    if (type === 'file' && to !== directory && (mode & 0o044) !== 0 && !tree.owns(inode, by))
      tree.require('read', inode, by, path)
  }

  /** Closes a member's file to those to whom the source of its new contents is closed. */
  overwrite(number: number, sourceMode: number, by: number): void {
    const { tree } = this.#state
    if (tree.owns(number, by)) this.#setMode(number, closedLike(tree.inode(number).mode, sourceMode))
  }

  /** Makes the snapshots keep what an entry withholds from its earlier versions, because it is about to lose its name. */
  remove({ directory, name }: EntryName, number: number, successor?: number): void {
    const { tree, snapshots } = this.#state
    const [trees, entry] = [snapshots.trees(tree), tree.inode(number)]
    if (trees.length === 0 || entry.type === 'link') return
    const above = directoriesUpFrom(tree, directory).filter((one) => one !== ROOT)
    const limitBelow = (kept: readonly number[]): Placed => ({
      directories: above.filter((one) => !kept.includes(one)).map((one) => tree.inode(one)),
      entry,
    })
    const whole = limitBelow([])
    const rights = entry.type === 'file' ? (['read'] as const) : (['read', 'enter'] as const)
    const mayUse = (member: number): boolean => rights.every((right) => reaches(tree, whole, member, right))
    if ([...membersIn(tree, [whole])].every(mayUse)) return
    const { path } = locate(tree, { directory, name }).location
    // An entry that takes over a name guards its earlier versions, which can then open again with it.
    const staysGuarded = (one: EntryName): boolean => {
      const heir = one.name === name ? successor : tree.entry(directory, one.name)
      if (one.directory !== directory || heir === undefined) return false
      const { type, owner, mode } = tree.inode(heir)
      return type === 'file' && owner === entry.owner && (mode & ~entry.mode & 0o077) === 0
    }
    for (const past of trees) {
      const inPlace = past.entry(directory, name)
      for (const version of new Set([number, inPlace ?? past.at(path) ?? number])) {
        if (!past.has(version) || past.inode(version).type !== entry.type) continue
        // The directories that were above it then go on guarding it, and each is dealt with when it is removed.
        const limit = limitBelow(version === inPlace ? directoriesUpFrom(past, directory) : [])
        const inode = past.inode(version)
        const names = inode.linksCount > 1 && inode.type === 'file' ? past.namesOf(version) : [{ directory, name }]
        if (version === inPlace && names.every(staysGuarded)) continue
        const then = { directories: [], entry: version === inPlace ? tree.shared(inode, [directory]) : inode }
        const mode = narrowedMode(tree, then, [limit], entry.type === 'directory')
        if (mode !== inode.mode) past.setInode(version, { ...inode, mode })
      }
    }
  }

  /** Closes a new copy to those who cannot use its source, if that is in a snapshot. */
  restore(copy: Pick<ExistingPath, 'directory' | 'inode'>, source: ExistingPath, past: Tree): void {
    const { tree } = this.#state
    if (past === tree) return
    // The directories that are still above it count with the permissions that they have now.
    const kept = directoriesUpFrom(tree, copy.directory)
    const left = directoriesUpFrom(past, source.directory).filter((number) => !kept.includes(number))
    const then = { directories: left.map((number) => past.inode(number)), entry: past.inode(source.inode) }
    const namesake = source.name === undefined ? undefined : tree.entry(source.directory, source.name)
    const now = [
      ...this.#placesOf([source.inode, namesake].filter((number) => number !== copy.inode)),
      ...left.flatMap((number) => placesOfInode(tree, number)).map((one) => ({ ...then, directories: allOf(one) })),
    ]
    this.#setMode(copy.inode, narrowedMode(tree, placed(tree, copy.directory, copy.inode), [then, ...now]))
  }

  /** Reports whether an entry of the trash is a member's to see: they own it or the volume, or have removed it. */
  isInOwnTrash({ inode, by: remover }: Trashed, by: number): boolean {
    return remover === by || this.#state.tree.actsAs(inode.owner, by)
  }

  /** Plans the return of an entry of the trash, or with `isCopy` a copy of it. Throws if the member may not do that. */
  undelete(trashed: Trashed, by: number, isCopy: boolean): Undeletion {
    const { tree } = this.#state
    const { path, inode, guards = [] } = trashed
    if (!this.isInOwnTrash(trashed, by)) throw posixError('ENOENT', path)
    const versions = inode.type === 'file' ? this.#laterVersionsOf(trashed) : []
    const mayCopy = tree.actsAs(inode.owner, by) || versions.every((one) => reaches(tree, one, by, 'read'))
    if (isCopy && !mayCopy) throw posixError('EACCES', path)
    return {
      isGuarded: guards.length > 0,
      modeAt: (directory, current) => {
        if (inode.type === 'link') return inode.mode
        // Back in its own directory, it is as open as that is now.
        const left = directory === current.directory ? [] : [...guardsOf(trashed), ...this.#directoriesOver(current)]
        const { directories } = placed(tree, directory, directory)
        const limits = [{ directories: left, entry: inode }, ...versions]
        const entry = tree.shared(inode, [directory])
        return narrowedMode(tree, { directories, entry }, limits, inode.type === 'directory')
      },
    }
  }

  /**
   * Returns what has become of a deleted file, and what has had its path since, which shows the rights that others have
   * lost. An editor's backup counts as a version of the edited file, and a journal as one of its database.
   */
  #laterVersionsOf(trashed: Trashed): Placed[] {
    const { tree, trash } = this.#state
    const { number, successor, path } = trashed
    const paths = [...new Set([path, trash.databaseOf(trashed) ?? path.replace(/~$/, '')])]
    const deleted = [trash.newestOf(successor ?? number), ...paths.map((one) => trash.at(one).next().value?.trashed)]
    return [
      ...this.#placesOf([number, successor, ...paths.map((one) => tree.at(one))]),
      ...deleted.flatMap((one) =>
        one?.inode.type === 'file' && one !== trashed
          ? { directories: one.path === path ? [] : guardsOf(one), entry: one.inode }
          : [],
      ),
    ]
  }

  /** Returns the present or last permissions of the directory that an entry was in, and of those above that. */
  #directoriesOver({ directory }: Trashed): Permissions[] {
    const { tree, trash } = this.#state
    if (directory === undefined) return []
    if (tree.has(directory)) return [...placed(tree, directory, directory).directories]
    const deleted = trash.newestOf(directory)
    return deleted ? [deleted.inode, ...guardsOf(deleted)] : []
  }

  /** Describes those of these inodes that are live files. */
  #placesOf(numbers: readonly (number | undefined)[]): Placed[] {
    const { tree } = this.#state
    return numbers.flatMap((number) =>
      number !== undefined && tree.has(number) && tree.inode(number).type === 'file' ? placesOfInode(tree, number) : [],
    )
  }

  #setMode(number: number, mode: number): void {
    const inode = this.#state.tree.inode(number)
    if (mode !== inode.mode) this.#state.tree.setInode(number, { ...inode, mode })
  }
}

function allOf({ directories, entry }: Placed): Permissions[] {
  return [...directories, entry]
}

/** Returns the permissions that the directories above an entry had, except for the root, which never changes places. */
function guardsOf({ guards = [] }: Trashed): Permissions[] {
  return guards.filter(({ depth }) => depth > 0)
}
