import { weigh } from '../../../../overlay/index.ts'
import { findDamage } from './damage.ts'
import type { CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import { PAGE_WEIGHT_MAX } from '../search.ts'
import { SUBTREE_DEPTH_MAX, SUBTREE_TYPES, subtreeWeight, type SubtreeExtras, type SubtreeNumbers } from '../subtree.ts'
import type { ExistingPath, Tree } from '../tree.ts'
import { describeInode } from './replies.ts'
import type { CatalogState } from './state.ts'

/** Lists a directory's entries after the name `after`, each followed by its own contents, until the page is full. */
export function listSubtree(
  state: CatalogState,
  tree: Tree,
  { inode: top, path }: ExistingPath,
  { after, by }: { readonly after: string; readonly by: number },
): CatalogReply {
  if (tree.inode(top).type !== 'directory') throw posixError('ENOTDIR', path)
  tree.require('enter', top, by, path)
  const [values, owners, extras]: [number[], number[], SubtreeExtras[]] = [[], [], []]
  let [names, count, weight] = ['', 0, 0]
  const levels = [tree.entriesAfter(top, after)]
  for (let level = levels.at(-1); level; level = levels.at(-1)) {
    const next = level.next()
    if (next.done) {
      levels.pop()
      continue
    }
    const [name, number] = next.value
    const inode = tree.inode(number)
    const hasExtras = inode.target ?? inode.group ?? inode.attributes ?? inode.members ?? inode.defaults
    let extra = hasExtras ? extrasOf(state, tree, number, count) : undefined
    const damagedAt = findDamage(state, inode)
    if (damagedAt !== undefined) extra = { ...extra, at: count, damagedAt }
    if (!owners.includes(inode.owner)) {
      owners.push(inode.owner)
      weight += weigh(state.ownerId(inode.owner))
    }
    weight += subtreeWeight(name, extra)
    if (weight > PAGE_WEIGHT_MAX && count > 0) break
    const depth = levels.length - 1
    const isUnlisted =
      inode.type === 'directory' &&
      !(depth < SUBTREE_DEPTH_MAX && tree.may('read', number, by) && tree.may('enter', number, by))
    const type = SUBTREE_TYPES.indexOf(isUnlisted ? 'unlisted' : inode.unix?.kind ? 'special' : inode.type)
    const { mode, linksCount, sizeBytes, modifiedMs, version } = inode
    const owner = owners.indexOf(inode.owner)
    const row: SubtreeNumbers = [depth, type, owner, number, mode, linksCount, sizeBytes, modifiedMs, version]
    values.push(...row)
    names += `${name}/`
    count++
    if (extra) extras.push(extra)
    if (inode.type === 'directory' && !isUnlisted) levels.push(tree.entriesAfter(number, ''))
  }
  const view = new DataView(new ArrayBuffer(8 * values.length))
  values.forEach((value, at) => view.setFloat64(8 * at, value))
  return {
    type: 'subtree',
    names,
    numbers: new Uint8Array(view.buffer),
    owners: owners.map((owner) => state.ownerId(owner)),
    extras,
    ...(levels.length > 0 && { nextDepth: levels.length - 1 }),
  }
}

function extrasOf(state: CatalogState, tree: Tree, number: number, at: number): SubtreeExtras {
  const { target, group, attributes, members, defaults } = describeInode(state, number, tree)
  return {
    at,
    ...(target && { target }),
    ...(group && { group }),
    ...(attributes && { attributes }),
    ...(members && { members }),
    ...(defaults && { defaults }),
  }
}
