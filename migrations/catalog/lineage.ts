import {
  JOURNAL,
  mayUse,
  ROOT,
  type Inode,
  type Permissions,
  type Trash,
  type Trashed,
  type Tree,
} from '../../xfs/protocol/catalog/index.ts'

/** An editor's backup or swap file. Together, the groups are the path of the edited file. */
const EDITOR_COPY = /^(.*\/)(?:([^/]+)~|\.([^/]+)\.sw[a-p])$/s
/** A member who owns nothing and is in no ACL or group. */
const STRANGER = { by: -1, isInGroup: false } as const

/** The latest state of a file or directory: the number of a live inode, or its last entry in the trash. */
type Latest = number | Trashed

/**
 * Follows an entry of the trash to the present, as formats 6 and 7 did to limit the permissions that it came back with.
 * Files and directories are followed by inode, through renames, replacements and their own deletion. Entries from before
 * format 6 are followed by path.
 *
 * An instance caches what it finds, so it must not outlive a change to the catalog.
 */
export class Lineage {
  readonly #tree: Tree
  readonly #trash: Trash
  readonly #followed = new Map<number, Latest | undefined>()

  constructor({ tree, trash }: { readonly tree: Tree; readonly trash: Trash }) {
    this.#tree = tree
    this.#trash = trash
  }

  /** Returns an entry's inode without the rights that have since been taken away from other members. */
  narrowed(trashed: Trashed): Inode {
    if (trashed.inode.type !== 'file') return trashed.inode
    const kept = this.#laterFiles(trashed).reduce((bits, later) => bits & keptBits(trashed.inode, later), 0o7777)
    return { ...trashed.inode, mode: trashed.inode.mode & kept }
  }

  /** Returns the live directories that are now above an entry's file, and are closed to some members. */
  guardsOf(trashed: Trashed): number[] {
    return this.#directoriesOver(trashed)
      .filter((directory) => typeof directory === 'number')
      .filter((directory) => !mayUse(this.#tree.inode(directory), STRANGER, 'enter'))
  }

  /** Returns the file itself as it is now, the one that has its name, and the one whose temporary copy it was. */
  #laterFiles(trashed: Trashed): Inode[] {
    const { path } = trashed
    const original = (JOURNAL.exec(path) ?? EDITOR_COPY.exec(path))?.slice(1).join('')
    const directory = this.#directoryOf(trashed)
    const namesakes = [path, original ?? path].map((one) => {
      const name = one.slice(one.lastIndexOf('/') + 1)
      const live = typeof directory === 'number' ? this.#tree.entry(directory, name) : undefined
      const deleted = this.#trash.at(one).next().value?.trashed
      return live ?? (deleted && this.#latestOf(deleted))
    })
    return [this.#latestOf(trashed), ...namesakes]
      .flatMap((one) => (one === undefined ? [] : this.#inodeOf(one)))
      .filter(({ type }) => type === 'file')
  }

  /** Returns the directories that are now above an entry and above its file. Undefined marks the end of a trail. */
  #directoriesOver(trashed: Trashed): (Latest | undefined)[] {
    const directories = new Set<Latest | undefined>()
    for (const start of [trashed, this.#latestOf(trashed)])
      for (let at = start; at !== undefined && at !== ROOT;) {
        at = this.#directoryOf(at)
        if (directories.has(at)) break
        directories.add(at)
      }
    return [...directories]
  }

  #directoryOf(child: Latest): Latest | undefined {
    if (typeof child === 'number') return this.#tree.namesOf(child)[0]?.directory
    const { directory, path } = child
    return directory === undefined ? this.#atPath(path.slice(0, path.lastIndexOf('/'))) : this.#follow(directory)
  }

  #latestOf({ number, successor = number, directory, path }: Trashed): Latest | undefined {
    const followed = this.#follow(successor)
    if (followed !== undefined || directory !== undefined) return followed
    const found = this.#atPath(path)
    return typeof found === 'object' ? this.#follow(found.number) : found
  }

  #follow(first: number): Latest | undefined {
    const trail = new Set<number>()
    let latest: Latest | undefined
    for (let number: number | undefined = first; number !== undefined && !trail.has(number);) {
      trail.add(number)
      if (this.#followed.has(number)) {
        latest = this.#followed.get(number)
        break
      }
      if (number === ROOT || this.#tree.namesOf(number).length > 0) {
        latest = number
        break
      }
      const trashed = this.#trash.newestOf(number)
      latest = trashed?.reason === 'removed' ? trashed : undefined
      number = trashed?.successor
    }
    for (const number of trail) this.#followed.set(number, latest)
    return latest
  }

  /** Returns what has a path now or, failing that, had it last. Follows no links. */
  #atPath(path: string): Latest | undefined {
    let inode: number | undefined = ROOT
    for (const name of path.split('/').filter(Boolean)) inode = inode && this.#tree.entry(inode, name)
    return inode ?? this.#trash.at(path).next().value?.trashed
  }

  #inodeOf(latest: Latest): Inode {
    return typeof latest === 'number' ? this.#tree.inode(latest) : latest.inode
  }
}

/** Returns the mode bits that an earlier version may keep. A file that stays readable also stays executable. */
function keptBits(earlier: Permissions, later: Permissions): number {
  const hasSameAcl = JSON.stringify(earlier.members ?? {}) === JSON.stringify(later.members ?? {})
  // An ACL can give a member less than others have, so another ACL leaves only the owner's bits.
  if (!hasSameAcl) return 0o7700
  const mode = earlier.group === later.group ? later.mode : (later.mode & (later.mode >> 3) & 7) * 0o11
  return 0o7700 | mode | ((mode & 0o044) >> 2)
}
