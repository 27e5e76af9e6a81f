import { weigh } from '../../../overlay/index.ts'
import { PAGE_WEIGHT_MAX } from './search.ts'
import { posixError } from './posix.ts'
import type { ExistingPath, Tree } from './tree.ts'

/**
 * Returns one page of a directory's entries after the name `after`, in order, each mapped by the callback. Throws
 * `ENOTDIR` if the inode is not a directory.
 */
export function pageOf<Item>(
  tree: Tree,
  { inode, path }: ExistingPath,
  after: string,
  toItem: (name: string, inode: number) => Item,
): { readonly items: Item[]; readonly isWhole: boolean } {
  if (tree.inode(inode).type !== 'directory') throw posixError('ENOTDIR', path)
  const items: Item[] = []
  let weight = 0
  for (const [name, number] of tree.entriesAfter(inode, after)) {
    const item = toItem(name, number)
    weight += weigh(item)
    if (weight > PAGE_WEIGHT_MAX) return { items, isWhole: false }
    items.push(item)
  }
  return { items, isWhole: true }
}
