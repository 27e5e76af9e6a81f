import { RoostError } from '../../../../overlay/index.ts'
import { isKeyPath } from '../bucket/index.ts'
import type { Place } from '../messages.ts'
import { namesOf, wantsDirectory } from '../path.ts'
import { posixError } from '../posix.ts'
import { ROOT, type ResolvedPath, type Tree } from '../tree.ts'
import { requireChangeable } from './content-commands.ts'
import type { CatalogState } from './state.ts'

/** Maps S3 keys to paths. */

const NO_SUCH_PATH: ReadonlySet<string> = new Set(['ENOENT', 'ENOTDIR', 'ELOOP', 'ENAMETOOLONG', 'EINVAL'])

/** Where a key is to be written. */
export interface KeyTarget extends ResolvedPath {
  readonly name: string
  /** The directories to create between `directory` and `name`. */
  readonly missing: readonly string[]
  /** Whether the name is a link or a special file, which is replaced instead of being written to. */
  readonly isShared: boolean
}

/** Runs a lookup. Returns undefined if the path leads nowhere, and throws other errors. */
export function ifFound<Found>(lookUp: () => Found): Found | undefined {
  try {
    return lookUp()
  } catch (thrown) {
    if (thrown instanceof RoostError && NO_SUCH_PATH.has(thrown.code)) return undefined
    throw thrown
  }
}

/**
 * Throws `ENOTDIR` if a key or prefix continues below a symbolic link to a directory. Those files have keys of their
 * own, which a client does not mean to delete. An empty listing would make a sync delete its copies of them.
 */
export function requireNoDirectoryLink(state: CatalogState, key: string, by: number): void {
  const base = key.slice(0, key.lastIndexOf('/') + 1)
  if (!isKeyPath(base)) return
  const hasLink = ifFound(() => {
    const { tree, place } = state.enterTree({ path: `/${base}` }, by)
    const visited: number[] = []
    const { inode } = tree.find(place, by, { visit: (one) => visited.push(one) })
    return inode !== undefined && visited.some((one) => tree.inode(one).type === 'link')
  })
  if (hasLink)
    throw posixError('ENOTDIR', base, "this leads through a symbolic link; use the target's keys, or delete the link's")
}

/** Reports whether a directory is a key itself: it was put as one, or nothing else shows that it exists. */
export function isDirectoryKey(tree: Tree, directory: number): boolean {
  return tree.inode(directory).note !== undefined || tree.isEmpty(directory)
}

/** Throws `ESTALE` unless `ifVersion` is absent or is the version of the file at a path. 0 means no file. */
export function requireVersion(tree: Tree, place: Place, ifVersion: number | undefined, by: number): void {
  if (ifVersion === undefined) return
  const inode = ifFound(() => tree.find(place, by).inode)
  if (ifVersion !== (inode === undefined ? 0 : tree.inode(inode).version)) throw posixError('ESTALE', place.path)
}

/** Resolves a key without changing anything. Throws unless the member may write `sizeBytes` to it. */
export function requireKeyWritable(
  state: CatalogState,
  { key, sizeBytes, ifVersion }: { readonly key: string; readonly sizeBytes: number; readonly ifVersion?: number },
  by: number,
): KeyTarget {
  const { tree } = state
  const path = `/${key}`
  const missing = namesOf(path)
  const name = missing.pop()
  if (name === undefined || !isKeyPath(key))
    throw posixError('EINVAL', key, 'a key cannot have an empty, "." or ".." component')
  let directory = ROOT
  for (const parent of [...missing]) {
    const { inode } = tree.find({ at: directory, path: parent }, by)
    if (inode === undefined && tree.entry(directory, parent) === undefined) break
    if (inode === undefined || tree.inode(inode).type !== 'directory')
      throw posixError('ENOTDIR', path, `${parent} is not a directory`)
    directory = inode
    missing.shift()
  }
  const inode = missing.length > 0 ? undefined : tree.find({ at: directory, path: name }, by, { isLink: true }).inode
  const target = { directory, name, inode, path, missing, isShared: false }
  requireVersion(tree, { path }, ifVersion, by)
  if (inode === undefined) tree.require('write', directory, by, path)
  else {
    const { type, linksCount, unix } = tree.inode(inode)
    if ((type === 'directory') !== wantsDirectory(key))
      throw posixError(type === 'directory' ? 'EISDIR' : 'ENOTDIR', path)
    tree.require('write', inode, by, path)
    target.isShared = type === 'file' ? linksCount > 1 || unix?.kind !== undefined : type !== 'directory'
    if (target.isShared) {
      tree.requireRemovable({ ...target, inode }, by)
      state.retention.quota.require(sizeBytes, { by, atMs: state.atMs, path })
    }
  }
  requireChangeable(state, target, sizeBytes, by)
  return target
}
