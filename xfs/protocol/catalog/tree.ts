import { RoostError } from '../../../overlay/index.ts'
import {
  inherited,
  isSameSharing,
  mayUse,
  sharingIn,
  STICKY,
  type Access,
  type Permissions,
  type Right,
} from './access.ts'
import { EntryNames, type EntryName } from './entry-names.ts'
import { LINKS_COUNT_MAX, namesOf, SNAPSHOTS_NAME, wantsDirectory, withoutSlash } from './path.ts'
import { posixError } from './posix.ts'
import type { Place } from './messages.ts'
import type { TreeTables } from './snapshot-trees.ts'
import type { Inode, Rows, Volume } from './rows.ts'
import { actsAsOwner } from './heirs.ts'

export const ROOT = 1

/** The result of resolving a path. */
export interface ResolvedPath {
  /** The directory that contains the last component. `name` is undefined for `.`, `..` and `/`. */
  readonly directory: number
  readonly name: string | undefined
  /** The inode with this name, or undefined if the name is free. */
  readonly inode: number | undefined
  /** The path as requested, for error messages. */
  readonly path: string
}

export interface ExistingPath extends ResolvedPath {
  readonly inode: number
}

/** An `EACCES` that says which entry has withheld which right. `path` is the path as requested. */
export class ClosedEntry extends RoostError {
  readonly tree: Tree
  readonly right: Right
  readonly inode: number
  readonly path: string

  constructor(tree: Tree, { right, inode, path }: Pick<ClosedEntry, 'right' | 'inode' | 'path'>) {
    super('EACCES', posixError('EACCES', path).message)
    this.tree = tree
    this.right = right
    this.inode = inode
    this.path = path
  }
}

/**
 * A POSIX directory tree. Every directory except the root has exactly one parent, and there are no cycles. The tree
 * alone sets the group and ACL in a file's row, as a copy of its directory's. So they also hold where the directory is
 * not at hand: for an inode number, a deleted file that is still open, a snapshot or the trash.
 */
export class Tree {
  readonly #rows: TreeTables & Pick<Rows, 'volume' | 'groups'>
  readonly #above: string
  #overridesOwner = false
  /** Built on first use, and kept up to date from then on. */
  #names: EntryNames | undefined

  /** For a snapshot's tree, `above` is the prefix of its paths. */
  constructor(rows: TreeTables & Pick<Rows, 'volume' | 'groups'>, above = '') {
    this.#rows = rows
    this.#above = above
  }

  /** The path of the tree's root: empty, or that of a snapshot. */
  get prefix(): string {
    return this.#above
  }

  inode(number: number): Inode {
    return this.#rows.inodes.get(String(number))!
  }

  /** Returns the directory entries of an inode. The root has none. */
  namesOf(number: number): EntryName[] {
    return (this.#names ??= new EntryNames(this.#rows.entries)).of(number)
  }

  /** Discards what was derived from the rows, because they have been replaced. */
  forget(): void {
    this.#names = undefined
  }

  has(number: number): boolean {
    return this.#rows.inodes.get(String(number)) !== undefined
  }

  /**
   * Runs a mount's request, for which owners have all rights on their inodes, as in NFS. The kernel has already checked
   * the mode, and a program may write to a read-only file that it has just created. An owner could change the mode anyway.
   */
  withOwnerOverride<Result>(run: () => Result): Result {
    this.#overridesOwner = true
    try {
      return run()
    } finally {
      this.#overridesOwner = false
    }
  }

  /** Stores an inode. If a file or link keeps its version, it also keeps the time of its contents. */
  setInode(number: number, inode: Inode): void {
    const before = this.#rows.inodes.get(String(number))
    const isFile = inode.type !== 'directory'
    const isMetadata = isFile && before?.version === inode.version && before.changedMs !== inode.changedMs
    const kept = isMetadata && { contentsMs: before.contentsMs ?? before.changedMs }
    this.#rows.inodes.set(String(number), kept ? { ...inode, ...kept } : inode)
    if (!before || !isResharing(before, inode)) return
    const files = isFile ? [number] : Array.from(this.entriesAfter(number, ''), ([, child]) => child)
    for (const file of files) this.share(file, isFile ? undefined : number)
  }

  /** Returns an inode as it would be with names in these directories. If they differ, a file has no group or ACL. */
  shared(inode: Inode, directories: readonly number[]): Inode {
    if (inode.type === 'directory') return inode
    const [first = {}, ...others] = directories.map((directory) => sharingIn(this.inode(directory)))
    const sharing = others.every((other) => isSameSharing(first, other)) ? first : {}
    if (isSameSharing(inode, sharing)) return inode
    const { group: _group, members: _members, ...own } = inode
    return { ...own, ...sharing }
  }

  /** Brings the group and ACL in a file's row up to date. `directory` has one of its names. */
  protected share(number: number, directory?: number): void {
    const inode = this.inode(number)
    if (inode.type === 'directory') return
    const isOnlyName = directory !== undefined && inode.linksCount <= 1
    const directories = isOnlyName ? [directory] : this.namesOf(number).map((name) => name.directory)
    const shared = directories.length === 0 ? inode : this.shared(inode, directories)
    if (shared !== inode) this.#rows.inodes.set(String(number), shared)
  }

  /** Returns the members of a group, which may have ceased to exist. */
  membersOf(group: string): readonly number[] {
    return this.#rows.groups.get(group) ?? []
  }

  /** Returns the permissions of a new inode in a directory. */
  inherit(directory: number, made: Pick<Inode, 'type' | 'mode'>): Access {
    return inherited(this.inode(directory), made)
  }

  /** Records a change that counts as new contents although the version stays, such as a new name. */
  renew(number: number, atMs: number): void {
    const { contentsMs: _contentsMs, ...inode } = this.inode(number)
    const isDated = inode.type === 'directory'
    this.#rows.inodes.set(String(number), { ...inode, changedMs: atMs, ...(isDated && { contentsMs: atMs }) })
  }

  /**
   * Resolves a path with a member's permissions. The last component need not exist. With `isLink`, a final symbolic
   * link is not followed. `visit` is called for each inode on the way.
   */
  find(
    { at = ROOT, path: below }: Place,
    by: number,
    { isLink = false, visit }: { readonly isLink?: boolean; readonly visit?: (inode: number) => void } = {},
  ): ResolvedPath {
    const path = this.#above + below
    const names = namesOf(below).reverse()
    let directory = below.startsWith('/') ? ROOT : at
    visit?.(directory)
    if (!this.has(directory)) throw posixError('ESTALE', path, 'the file or its directory no longer exists')
    for (let linksCount = 0; names.length > 0;) {
      const name = names.pop()!
      const { type, parent } = this.inode(directory)
      if (type !== 'directory') throw posixError('ENOTDIR', path)
      this.require('enter', directory, by, path)
      if (name === '.') continue
      if (name === '..') {
        directory = parent!
        continue
      }
      if (name === SNAPSHOTS_NAME && directory === ROOT && this.#above === '') throw posixError('EROFS', path)
      const isLast = names.length === 0
      const inode = this.entry(directory, name)
      if (inode === undefined) {
        if (isLast) return { directory, name, inode, path }
        throw posixError('ENOENT', path)
      }
      visit?.(inode)
      const { type: found, target } = this.inode(inode)
      const isMeant = isLast && isLink && !wantsDirectory(path)
      if (found === 'link' && !isMeant) {
        if (++linksCount > LINKS_COUNT_MAX) throw posixError('ELOOP', path)
        names.push(...namesOf(target!).reverse())
        if (target!.startsWith('/')) directory = ROOT
        continue
      }
      if (isLast) {
        if (wantsDirectory(path) && found !== 'directory') throw posixError('ENOTDIR', path)
        return { directory, name, inode, path }
      }
      directory = inode
    }
    return { directory, name: undefined, inode: directory, path }
  }

  /** Resolves a path, and throws `ENOENT` if it does not exist. */
  findExisting(place: Place, by: number, options?: { readonly isLink?: boolean }): ExistingPath {
    const resolved = this.find(place, by, options)
    if (resolved.inode === undefined) throw posixError('ENOENT', resolved.path)
    return { ...resolved, inode: resolved.inode }
  }

  /**
   * Throws `ENOTDIR` for a link with a trailing slash. Removing or renaming that path would affect the link's target.
   */
  requireOwnName(place: Place, by: number): void {
    if (!wantsDirectory(place.path)) return
    const { inode } = this.find({ ...place, path: withoutSlash(place.path) }, by, { isLink: true })
    if (inode !== undefined && this.inode(inode).type === 'link') throw posixError('ENOTDIR', place.path)
  }

  /** Reports whether a member has a right on an inode. The volume's owner has all rights. */
  may(right: Right, number: number, by: number): boolean {
    if (this.#overridesOwner ? this.owns(number, by) : this.ownsVolume(by)) return true
    return this.grants(right, this.inode(number), by)
  }

  /** Reports whether permissions, which may be those of a deleted inode, give a member a right. */
  grants(right: Right, inode: Permissions, by: number): boolean {
    if (this.ownsVolume(by)) return true
    const isInGroup = inode.group !== undefined && this.membersOf(inode.group).includes(by)
    return mayUse(
      actsAsOwner(this.#volume, by, inode.owner) ? { ...inode, owner: by } : inode,
      { by, isInGroup },
      right,
    )
  }

  /** Reports whether a member owns an inode or the volume. */
  owns(number: number, by: number): boolean {
    return this.actsAs(this.inode(number).owner, by)
  }

  /** Reports whether a member is this owner, their heir, or the volume's owner. */
  actsAs(owner: number, by: number): boolean {
    return this.ownsVolume(by) || actsAsOwner(this.#volume, by, owner)
  }

  ownsVolume(by: number): boolean {
    const volume = this.#volume
    return actsAsOwner(volume, by, volume.owner)
  }

  /** Throws `EACCES` unless the member has the right. */
  require(right: Right, number: number, by: number, path: string): void {
    if (!this.may(right, number, by)) throw new ClosedEntry(this, { right, inode: number, path })
  }

  /** Throws `EPERM` unless the member owns the inode or the volume. */
  requireOwner(number: number, by: number, path: string): void {
    if (!this.owns(number, by)) throw posixError('EPERM', path)
  }

  /** Returns the name for a new entry. Throws unless the name is free and the member may write to the directory. */
  requireFree({ inode, name, path, directory }: ResolvedPath, by: number): string {
    if (inode !== undefined || name === undefined) throw posixError('EEXIST', path)
    this.require('write', directory, by, path)
    return name
  }

  /** Looks up a name in a directory and returns its inode number. */
  entry(directory: number, name: string): number | undefined {
    return this.#rows.entries.get(`${directory}/${name}`)
  }

  /** Returns the inode at a path from the root, whatever the permissions. Follows no links. */
  at(path: string): number | undefined {
    return namesOf(path).reduce<number | undefined>((inode, name) => inode && this.entry(inode, name), ROOT)
  }

  isEmpty(directory: number): boolean {
    const next = this.#rows.entries.entriesFrom(`${directory}/`).next().value
    return !next?.[0].startsWith(`${directory}/`)
  }

  /** Yields a directory's entries after a given name, in order. */
  *entriesAfter(directory: number, after: string): Generator<[string, number], void> {
    const prefix = `${directory}/`
    for (const [key, inode] of this.#rows.entries.entriesFrom(prefix + after)) {
      if (!key.startsWith(prefix)) return
      const name = key.slice(prefix.length)
      if (name !== after) yield [name, inode]
    }
  }

  /** Adds a directory entry for an inode. If the inode is a directory, it must not have another entry. */
  attach(directory: number, name: string, number: number, atMs: number): void {
    const key = `${directory}/${name}`
    this.#rows.entries.set(key, number)
    this.#names?.add(number, key)
    const isDirectory = this.inode(number).type === 'directory'
    if (isDirectory) this.setInode(number, { ...this.inode(number), parent: directory })
    this.share(number, directory)
    this.#touch(directory, isDirectory ? 1 : 0, atMs)
  }

  /** Removes a directory entry but keeps the inode. */
  detach(directory: number, name: string, atMs: number): void {
    const key = `${directory}/${name}`
    const number = this.#rows.entries.get(key)!
    const isDirectory = this.inode(number).type === 'directory'
    this.#names?.delete(number, key)
    this.#rows.entries.delete(key)
    if (this.inode(number).linksCount > 1) this.share(number)
    this.#touch(directory, isDirectory ? -1 : 0, atMs)
  }

  /**
   * Throws unless the member may remove an entry. This needs write access to the directory, and ownership if it is
   * sticky.
   */
  requireRemovable({ directory, inode, path }: ExistingPath, by: number): void {
    this.require('write', directory, by, path)
    const { mode, owner } = this.inode(directory)
    if ((mode & STICKY) !== 0 && !actsAsOwner(this.#volume, by, owner)) this.requireOwner(inode, by, path)
  }

  /** Reports whether `directory` is `other` or one of its descendants. */
  isWithin(directory: number, other: number): boolean {
    for (let at = directory; ; at = this.inode(at).parent!) {
      if (at === other) return true
      if (at === ROOT) return false
    }
  }

  /**
   * Updates a directory after an entry was added or removed. `linksCount` is the change due to a subdirectory's `..`.
   */
  #touch(directory: number, linksCount: number, atMs: number): void {
    const inode = this.inode(directory)
    const times = { modifiedMs: atMs, changedMs: atMs }
    this.setInode(directory, { ...inode, ...times, linksCount: inode.linksCount + linksCount })
  }

  get #volume(): Volume {
    return this.#rows.volume.get('') as Volume
  }
}

/** Reports whether a change to an inode concerns the group or ACL of any file. */
function isResharing(before: Inode, after: Inode): boolean {
  if (before.group === after.group && before.members === after.members && before.defaults === after.defaults)
    return false
  return !isSameSharing(sharingIn(before), sharingIn(after))
}
