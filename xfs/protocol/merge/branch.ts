import type { PeerId } from '../../../overlay/index.ts'
import { below, type Catalog, type ConflictKind, type Entry, type EntryName, type Inode } from '../catalog/index.ts'

/** A state of a volume that has diverged from the live one. Its paths are absolute, and contain no links, `.` or `..`. */
export interface Branch {
  /** The name of the machine that has the branch. Conflict copies are named after it. */
  readonly machine: string
  /** The member who has made all of the changes, if there is only one. */
  readonly author?: PeerId
  /**
   * For a branch whose base is unknown: the first version that the live volume gave out after the two diverged. A live
   * file with an earlier version and the same inode number as the branch's counts as unchanged.
   */
  readonly liveVersionMin?: number | undefined
  readonly history?: History
  /** Without these, a rename counts as a creation and a removal. */
  readonly trees?: Trees
  /** Lists the paths that differ from the base, each directory before its contents. */
  changedPaths(): Iterable<string>
  /** Describes any path, changed or not. */
  at(path: string): Change
  /** Lists the names in a directory, in the base or now. */
  namesIn(path: string): string[]
  /** Is told when an entry goes to a live path other than its own name in its directory: a copy, or where it has moved. */
  onRedirected?(path: string, livePath: string, isMoved?: boolean): void
}

/** The trees that a branch compares. A merge moves entries in both (moves.ts), so they serve for only one. */
export interface Trees {
  readonly base: Catalog['tree']
  readonly now: Catalog['tree']
  /** Translates an inode number of the base. */
  liveInode(inode: number): number
  /** Lists the names to which the branch has renamed an inode, each with its path at that time. */
  earlierNames(inode: number): readonly (EntryName & { readonly path: string })[]
}

/** What a branch knows about the states between its base and its present. */
export interface History {
  /** Returns the earlier states of a path that a live entry may be a copy of. Their contents still have to be compared. */
  statesLike(path: string, live: Entry): readonly BranchEntry[]
  /** Reports whether a live entry is older than the base, which then includes a command that was never committed. */
  precedesBase(path: string, live: Entry): boolean
  /** Returns the last file or link that the branch has put at a path, even if it has removed it since. */
  lastAt(path: string): BranchEntry | undefined
}

/** A conflict as a merge reports it. Its paths are live ones, in one directory. */
export interface MergeConflict {
  readonly kind: ConflictKind
  readonly path: string
  readonly savedAs?: string | undefined
}

export interface Change {
  /** What was at the path when the branch diverged. Undefined if there was nothing, or if that is unknown. */
  readonly base: Entry | undefined
  readonly now: BranchEntry | undefined
}

/** An entry of a branch. A file that is not empty has contents. */
export type BranchEntry = Entry &
  Pick<Inode, 'unix' | 'note'> & {
    readonly contents?: Contents
    /** Whether the merging member may not read it, and so must get no copy. */
    readonly isWithheld?: boolean
  }

/** The bytes of a file, in chunks of `OBJECT_BYTES_MAX`. */
export interface Contents {
  chunk(number: number): Promise<Uint8Array>
  /** Returns a tag like that of `OpenFile`. Chunks with equal tags are not fetched to compare them. */
  tagOf?(number: number): string
}

/** Collects what a merge has done. */
export interface Tally {
  merged(count?: number): void
  conflict(kind: ConflictKind, path: string, savedAs?: string): void
}

/** Reports whether an entry is still what it was at the base, apart from its metadata. */
export function isUnchanged(base: Entry | undefined, entry: Entry | undefined): boolean {
  if (!base || !entry) return base === entry
  return base.type === entry.type && base.inode === entry.inode && base.version === entry.version
}

export function pathOf(tree: Catalog['tree'], { directory, name }: EntryName): string {
  const [above] = tree.namesOf(directory)
  return below(above ? pathOf(tree, above) : '/', name)
}

/** Splits a path other than the root into its directory and its name. */
export function splitPath(path: string): [directory: string, name: string] {
  const at = path.lastIndexOf('/')
  return [path.slice(0, at) || '/', path.slice(at + 1)]
}

/** Lists the directories above a path, nearest first. */
export function ancestorsOf(path: string): string[] {
  const [directory] = splitPath(path)
  return path === '/' ? [] : [directory, ...ancestorsOf(directory)]
}
