import type { MountPlace } from '../mount-messages.ts'
import { posixError } from '../posix.ts'
import { ROOT, type Tree } from '../tree.ts'
import type { CatalogState } from './state.ts'

/**
 * Mounts address inodes by number, which must not lead past a directory that the member may not enter. A directory
 * knows its ancestors. A file does not, so another member's file needs the key that came with looking it up.
 */

const KEY_BYTES = 6

/** A member's view of the current tree or of a snapshot. */
export interface Viewer {
  readonly state: CatalogState
  readonly tree: Tree
  readonly by: number
}

/** Returns the key that a member needs for an inode, if any. */
export function inodeKeyOf({ state, tree, by }: Viewer, inode: number): number | undefined {
  if (tree.owns(inode, by) || tree.inode(inode).type === 'directory') return undefined
  const hash = state.host.runtime.crypto.hash([state.requireVolume().secret, 'inode', tree.prefix, inode])
  return hash.subarray(0, KEY_BYTES).reduce((key, byte) => key * 256 + byte, 0)
}

/** Throws unless a member may start a path at its inode. `ESTALE` makes a kernel look the file up again. */
export function requireReachable(viewer: Viewer, { at = ROOT, path, key }: MountPlace): void {
  const { tree, by } = viewer
  if (tree.ownsVolume(by)) return
  // An absolute path ignores `at`, but the reply to a repeated batch would describe the file that has it by then.
  if (!tree.has(at)) throw posixError('ESTALE', path, 'the file or its directory no longer exists')
  if ((inodeKeyOf(viewer, at) ?? key) !== key) throw posixError('ESTALE', path, 'look the file up again')
  for (let inode = at; inode !== ROOT;) {
    inode = tree.inode(inode).parent ?? ROOT
    tree.require('enter', inode, by, path)
  }
}
