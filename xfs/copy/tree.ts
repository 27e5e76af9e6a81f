import { randomUUID } from 'node:crypto'
import { posix } from 'node:path'
import { below, type DirectoryModel } from '../protocol/index.ts'
import type { FileMetadata, SubtreeEntry } from '../service/trees/index.ts'

/** An entry of a volume, a local disk or a remote host. The type `special` covers sockets, pipes and devices. */
export interface TreeEntry extends Omit<SubtreeEntry, 'type' | 'inode' | 'owner' | 'version'> {
  readonly path: string
  readonly type: 'file' | 'directory' | 'link' | 'special'
  /** Equal for all hard links to a file. */
  readonly inode: number | string
  readonly owner?: string | undefined
  readonly version?: number
}

/** An entry to copy, and its place in the destination. */
export interface Placement {
  readonly source: TreeEntry
  readonly path: string
  readonly existing: TreeEntry | undefined
  /** The path that patterns match and that reports show. */
  readonly relative: string
  /** Whether the user gave `path` itself. It is then written to, and never replaced. */
  readonly isNamed?: boolean
}

/** One side of a copy. Every failure is a `RoostError` that names the path. */
export interface Tree {
  /** The name of the volume, if the tree is one. */
  readonly volume?: string | undefined
  /** Whether its paths are those of this process, and so may lead into a mount. */
  readonly isLocal?: boolean
  /** Set if `list` keeps no order. Each entry then costs a lookup, and the rule `deletes` cannot be used. */
  readonly isUnsorted?: boolean
  /** Formats a path for a message. */
  describe(path: string): string
  /** Returns undefined if the path does not exist. With `isLink`, does not follow a final symbolic link. */
  find(path: string, options?: { readonly isLink: boolean }): Promise<TreeEntry | undefined>
  /** Yields a directory's entries, sorted by name, in bounded memory. */
  list(directory: TreeEntry): AsyncGenerator<TreeEntry, void, void>
  /** Only a volume uses `like`. */
  makeDirectory(path: string, mode: number, like?: DirectoryModel): Promise<TreeEntry>
  makeLink(path: string, target: string): Promise<TreeEntry>
  makeHardLink(existing: string, path: string): Promise<void>
  /** Renames an entry, replacing anything at `to` except a directory. */
  rename(from: string, to: string): Promise<void>
  /** Removes a file, a link or an empty directory. */
  remove(entry: Pick<TreeEntry, 'path' | 'type'>): Promise<void>
  setMetadata(entry: Pick<TreeEntry, 'path' | 'type'>, metadata: FileMetadata): Promise<void>
  /** Returns the mode that a copy of `source` should have here, where `existing` is the entry that receives it. */
  modeFor(source: Pick<TreeEntry, 'type' | 'mode' | 'members'>, existing?: TreeEntry): number
  /** Reports whether an entry has this modification time, as exactly as it could store it. */
  hasTime(entry: TreeEntry, modifiedMs: number): boolean
  /** Reports whether writing a file to this entry's path changes nothing that has another name. */
  canOverwrite(existing: TreeEntry): Promise<boolean>
  /** Returns an unused path in the same directory. */
  temporaryFor(path: string): string
  /** Removes what interrupted downloads have left in a listed directory. Returns whether there was anything. */
  removeLeftovers?(directory: string): boolean
}

/** Moves the contents of files from one tree to another. */
export interface FileCopier {
  readonly from: Tree
  readonly to: Tree
  /** The number of files copied at once. */
  readonly concurrency: number
  /** Completes a source entry before it is copied, if listings leave something out. */
  inspect?(source: TreeEntry): Promise<TreeEntry>
  /**
   * Writes a file atomically. Returns its entry if the metadata may still need correcting. A new file gets `mode`.
   */
  copy(source: TreeEntry, path: string, mode: number): Promise<TreeEntry | undefined>
  /** Compares two files of the same size. If it is absent, they count as different. */
  hasSameContents?(source: TreeEntry, existing: TreeEntry): Promise<boolean>
}

/** Yields the entries of two sorted listings in pairs that have the same name. One side of a pair may be missing. */
export async function* pairByName(
  left: AsyncGenerator<TreeEntry, void, void>,
  right: AsyncGenerator<TreeEntry, void, void> | undefined,
): AsyncGenerator<readonly [TreeEntry | undefined, TreeEntry | undefined], void, void> {
  let other = (await right?.next())?.value
  for await (const one of left) {
    for (; other && other.name < one.name; other = (await right?.next())?.value) yield [undefined, other]
    if (other && other.name === one.name) {
      yield [one, other]
      other = (await right?.next())?.value
    } else yield [one, undefined]
  }
  for (; other; other = (await right?.next())?.value) yield [undefined, other]
}

/** Appends a name to a path that is relative to the top of a copy. The top itself is the empty path. */
export function relativeBelow(directory: string, name: string): string {
  return directory === '' ? name : `${directory}/${name}`
}

/** Returns an unused hidden path in the same directory. */
export function temporaryBeside(path: string): string {
  return below(posix.dirname(path), `.roost-${randomUUID()}.part`)
}
