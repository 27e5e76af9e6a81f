import { asRoostError } from '../../overlay/index.ts'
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
