import { mayUse, STICKY, type Right } from './access.ts'
import { LINKS_COUNT_MAX, namesOf, SNAPSHOTS_NAME, wantsDirectory, withoutSlash } from './path.ts'
import { posixError } from './posix.ts'
import type { Place } from './messages.ts'
import type { TreeTables } from './past-trees.ts'
import type { Inode, Rows, Volume } from './rows.ts'

export const ROOT = 1

/** Where a path leads. */
export interface Spot {
  /** The directory in which it ends, and the name there. `.`, `..` and `/` have no name. */
  readonly directory: number
  readonly name: string | undefined
  /** What has this name, if anything has. */
  readonly inode: number | undefined
  /** As it was asked for, for who is told of a failure. */
  readonly path: string
}

export interface FoundSpot extends Spot {
  readonly inode: number
}

/** Directories and the names in them, as POSIX has them: every directory but the root is in exactly one, and none in itself. */
export class Tree {
  readonly #rows: TreeTables & Pick<Rows, 'volume' | 'groups'>
  readonly #above: string

  /** `above`: what stands before its paths, where it is one of a snapshot. */
  constructor(rows: TreeTables & Pick<Rows, 'volume' | 'groups'>, above = '') {
    this.#rows = rows
    this.#above = above
  }

  inode(number: number): Inode {
    return this.#rows.inodes.get(String(number))!
  }

  setInode(number: number, inode: Inode): void {
    this.#rows.inodes.set(String(number), inode)
  }

  /** Follows a path for a member. The last name may be free; where it is a symbolic link, `isLink` says that the link itself is meant. */
  find({ at = ROOT, path: below }: Place, by: number, { isLink = false } = {}): Spot {
    const path = this.#above + below
    const names = namesOf(below).reverse()
    let directory = below.startsWith('/') ? ROOT : at
    if (!this.#rows.inodes.get(String(directory))) throw posixError('ESTALE', path, 'its directory is gone')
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

  /** The same of what must be there. */
  findExisting(place: Place, by: number, options?: { readonly isLink?: boolean }): FoundSpot {
    const spot = this.find(place, by, options)
    if (spot.inode === undefined) throw posixError('ENOENT', spot.path)
    return { ...spot, inode: spot.inode }
  }

  /** `ENOTDIR` where a name that is to go is written with a slash and is a link: what goes would be the directory that it leads to. */
  requireOwnName(place: Place, by: number): void {
    if (!wantsDirectory(place.path)) return
    const { inode } = this.find({ ...place, path: withoutSlash(place.path) }, by, { isLink: true })
    if (inode !== undefined && this.inode(inode).type === 'link') throw posixError('ENOTDIR', place.path)
  }

  /** Who made the volume may do everything. */
  may(right: Right, number: number, by: number): boolean {
    if (by === this.#volumeOwner) return true
    const inode = this.inode(number)
    const isInGroup = inode.group !== undefined && this.#rows.groups.get(inode.group)?.includes(by) === true
    return mayUse(inode, { by, isInGroup }, right)
  }

  /** `EACCES` where a member may not do that. */
  require(right: Right, number: number, by: number, path: string): void {
    if (!this.may(right, number, by)) throw posixError('EACCES', path)
  }

  /** `EPERM` for whoever is neither its owner nor the volume's. */
  requireOwner(number: number, by: number, path: string): void {
    if (by !== this.inode(number).owner && by !== this.#volumeOwner) throw posixError('EPERM', path)
  }

  /** Where something may be put that is not there yet. */
  requireFree({ inode, name, path, directory }: Spot, by: number): string {
    if (inode !== undefined || name === undefined) throw posixError('EEXIST', path)
    this.require('write', directory, by, path)
    return name
  }

  /** What has this name in a directory. */
  entry(directory: number, name: string): number | undefined {
    return this.#rows.entries.get(`${directory}/${name}`)
  }

  isEmpty(directory: number): boolean {
    const next = this.#rows.entries.entriesFrom(`${directory}/`).next().value
    return !next?.[0].startsWith(`${directory}/`)
  }

  /** Names of a directory after this one, in order. */
  *entriesAfter(directory: number, after: string): Generator<[string, number], void> {
    const prefix = `${directory}/`
    for (const [key, inode] of this.#rows.entries.entriesFrom(prefix + after)) {
      if (!key.startsWith(prefix)) return
      const name = key.slice(prefix.length)
      if (name !== after) yield [name, inode]
    }
  }

  /** Gives something a name; a directory has none yet. */
  attach(directory: number, name: string, number: number, atMs: number): void {
    this.#rows.entries.set(`${directory}/${name}`, number)
    const isDirectory = this.inode(number).type === 'directory'
    if (isDirectory) this.setInode(number, { ...this.inode(number), parent: directory })
    this.#touch(directory, isDirectory ? 1 : 0, atMs)
  }

  /** Takes a name away; what it was of stays. */
  detach(directory: number, name: string, atMs: number): void {
    const key = `${directory}/${name}`
    const isDirectory = this.inode(this.#rows.entries.get(key)!).type === 'directory'
    this.#rows.entries.delete(key)
    this.#touch(directory, isDirectory ? -1 : 0, atMs)
  }

  /** What must hold for a name to be taken away: the right to change its directory, and in a sticky one to be an owner. */
  requireRemovable({ directory, inode, path }: FoundSpot, by: number): void {
    this.require('write', directory, by, path)
    const { mode, owner } = this.inode(directory)
    if ((mode & STICKY) !== 0 && by !== owner) this.requireOwner(inode, by, path)
  }

  /** Whether a directory is another, or somewhere in it. */
  isWithin(directory: number, other: number): boolean {
    for (let at = directory; ; at = this.inode(at).parent!) {
      if (at === other) return true
      if (at === ROOT) return false
    }
  }

  /** Another entry in a directory, or one less; `linksCount` counts the `..` of what came. */
  #touch(directory: number, linksCount: number, atMs: number): void {
    const inode = this.inode(directory)
    const times = { modifiedMs: atMs, changedMs: atMs }
    this.setInode(directory, { ...inode, ...times, linksCount: inode.linksCount + linksCount })
  }

  get #volumeOwner(): number {
    return (this.#rows.volume.get('') as Volume).owner
  }
}
