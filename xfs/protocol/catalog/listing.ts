import { weigh } from '../../../overlay/index.ts'
import { PAGE_WEIGHT_MAX } from './finding.ts'
import { posixError } from './posix.ts'
import type { FoundSpot, Tree } from './tree.ts'

/** What `tell` says of each thing in a directory, in the order of names from behind `after`, as far as one answer holds. `ENOTDIR` for what is none. */
export function pageOf<Item>(
  tree: Tree,
  { inode, path }: FoundSpot,
  after: string,
  tell: (name: string, inode: number) => Item,
): { readonly items: Item[]; readonly isWhole: boolean } {
  if (tree.inode(inode).type !== 'directory') throw posixError('ENOTDIR', path)
  const items: Item[] = []
  let weight = 0
  for (const [name, number] of tree.entriesAfter(inode, after)) {
    const item = tell(name, number)
    weight += weigh(item)
    if (weight > PAGE_WEIGHT_MAX) return { items, isWhole: false }
    items.push(item)
  }
  return { items, isWhole: true }
}
