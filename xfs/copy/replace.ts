import { isDeepStrictEqual } from 'node:util'
import { asRoostError } from '../../overlay/index.ts'
import type { FileMetadata } from '../service/trees/index.ts'
import type { Tree, TreeEntry } from './tree.ts'

/** Creates an entry at the path that it is given. */
export type Create = (path: string) => Promise<unknown>

/**
 * Creates a file or link in place of an existing entry, by way of a temporary name, so that a failure leaves the old
 * entry and nothing is written through a link. `empty` is called before a directory is removed.
 */
export async function replaceEntry(
  tree: Tree,
  existing: TreeEntry,
  create: Create,
  empty?: () => Promise<void>,
): Promise<void> {
  const path = tree.temporaryFor(existing.path)
  try {
    await create(path)
    if (existing.type === 'directory') {
      await empty?.()
      await tree.remove(existing)
    }
    await tree.rename(path, existing.path)
  } catch (thrown) {
    await tree.remove({ path, type: 'file' }).catch(() => {})
    throw thrown
  }
}

/** Gives a private file on a volume `mode`, and the owner, group and ACL of the file that it is about to replace. */
export async function inheritAccess(
  tree: Tree,
  copy: TreeEntry,
  { owner, group, members }: TreeEntry,
  mode: number,
): Promise<TreeEntry> {
  const extended = extendedOf({ owner, group, members })
  await tree.setMetadata(copy, isDeepStrictEqual(extended, extendedOf(copy)) ? { mode } : { mode, extended })
  return { ...copy, owner, group, members, mode }
}

/** Writes a file over an existing one. Like rsync, it also replaces a file that its owner has made read-only. */
export async function overwriteFile(tree: Tree, existing: TreeEntry, write: Create): Promise<void> {
  const isUnlocked = await unlock(tree, existing, 0o200)
  try {
    await write(existing.path)
  } catch (thrown) {
    if (isUnlocked) await tree.setMetadata(existing, { mode: existing.mode }).catch(() => {})
    throw thrown
  }
}

/** Gives an entry's owner the permissions needed to change it. Returns whether that changed the mode. */
export async function unlock(tree: Tree, entry: TreeEntry, bits = 0o700): Promise<boolean> {
  if ((entry.mode & bits) === bits || (entry.type !== 'directory' && entry.linksCount > 1)) return false
  try {
    await tree.setMetadata(entry, { mode: entry.mode | bits })
    return true
  } catch (thrown) {
    // The entry belongs to someone else. If it cannot be changed, the change itself will say so.
    if (isRefusedMetadata(thrown)) return false
    throw thrown
  }
}

export function isRefusedMetadata(thrown: unknown): boolean {
  return ['EPERM', 'EACCES', 'DIRECTORY_UNWRITABLE'].includes(asRoostError(thrown).code)
}

export type Described = Omit<TreeEntry, 'inode' | 'linksCount' | 'name' | 'path'>

/**
 * Returns the changes that give `copy` the metadata of `source`, or undefined if it has it already. With `isExtended`,
 * that includes the owner, group, attributes and ACLs.
 */
export function metadataChanges(
  tree: Tree,
  source: Described,
  copy: TreeEntry,
  isExtended: boolean,
): FileMetadata | undefined {
  const mode = isExtended ? source.mode : tree.modeFor(source, copy)
  const { modifiedMs } = source
  if (isExtended) {
    const extended = extendedOf({ ...source, owner: source.owner ?? copy.owner })
    if (!isDeepStrictEqual(extended, extendedOf(copy))) return { mode, modifiedMs, extended }
  }
  if (mode !== copy.mode && source.type !== 'link') return { mode, modifiedMs }
  return tree.hasTime(copy, modifiedMs) ? undefined : { modifiedMs }
}

/** Returns the mode with which to create a copy. It stays private until it has the ACL or group that restricts it. */
export function initialMode(tree: Tree, source: Described, isExtended: boolean): number {
  const isRestricted = isExtended && (source.group !== undefined || Object.keys(source.members ?? {}).length > 0)
  return (isRestricted ? 0o600 : tree.modeFor(source)) | (source.type === 'directory' ? 0o700 : 0)
}

type Extended = NonNullable<FileMetadata['extended']>

function extendedOf({ owner, group, attributes = {}, members = {}, defaults }: Extended): Extended {
  return { owner, group, attributes, members, defaults }
}
