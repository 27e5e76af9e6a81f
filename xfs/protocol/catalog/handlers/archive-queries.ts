import { RoostError, weigh, type PeerId } from '../../../../overlay/index.ts'
import type { ArchiveEntry } from '../archive-messages.ts'
import { canonicalPath } from '../history/index.ts'
import type { CatalogQuery, CatalogReply } from '../messages.ts'
import { below, namesOf, SNAPSHOTS_NAME } from '../path.ts'
import { posixError } from '../posix.ts'
import { PAGE_WEIGHT_MAX, walk } from '../search.ts'
import type { Viewer } from './inode-access.ts'
import { requireReadableMap } from './queries.ts'
import { locateExtents } from './replies.ts'
import type { CatalogState } from './state.ts'

/** The maximum number of entries examined for one page. */
const SEEN_COUNT_MAX = 2_000

type QueryOf<Type extends CatalogQuery['type']> = Extract<CatalogQuery, { readonly type: Type }>

export function listForArchive(state: CatalogState, query: QueryOf<'archive-list'>, peer: PeerId): CatalogReply {
  const { after, isFreedOnly } = query
  state.requireAllowed('fs.read', query.by, peer)
  const by = state.peers.find(query.by) ?? -1
  const { tree, place } = state.enterTree(query.place, by)
  const { inode: top, path: given } = tree.findExisting(place, by)
  tree.require('read', top, by, given)
  const isDirectory = tree.inode(top).type === 'directory'
  if (isDirectory) tree.require('enter', top, by, given)
  if (isFreedOnly && state.rows.archived.size === 0) return { type: 'archive-list', entries: [] }

  const snapshot = tree === state.tree ? undefined : namesOf(query.place.path)[1]
  if (tree !== state.tree && snapshot === undefined) throw posixError('EINVAL', query.place.path, 'name one snapshot')
  const root = snapshot === undefined ? '' : `/${SNAPSHOTS_NAME}/${snapshot}`
  const topPath = canonicalPath(tree, place.path, by)
  const viewer = { state, tree, by }
  const isOpen = (inode: number): boolean => tree.may('read', inode, by) && tree.may('enter', inode, by)
  const steps = isDirectory ? walk(tree, { directory: top, after }, { isOpen }) : [{ path: '', inode: top }]
  const entries: ArchiveEntry[] = []
  let [seenCount, weight, last] = [0, 0, after]
  for (const step of steps) {
    const path = step.path === '' ? topPath : below(topPath, step.path)
    const entry = describe(viewer, isFreedOnly ? followLink(viewer, step.inode, path) : step.inode, root + path)
    const isListed = !isFreedOnly || entry.copy?.isFreed || (entry.isClosed && entry.type === 'directory')
    if (isListed) weight += weigh(entry)
    if (seenCount === SEEN_COUNT_MAX || (weight > PAGE_WEIGHT_MAX && entries.length > 0))
      return { type: 'archive-list', entries, next: last }
    if (isListed) entries.push(entry)
    seenCount++
    last = step.path
  }
  return { type: 'archive-list', entries }
}

export function readArchiveBlock(state: CatalogState, query: QueryOf<'archive-block'>): CatalogReply {
  const { map, block } = query
  requireReadableMap(state, query)
  return { type: 'archive-block', ...locateExtents(state, state.maps.block(map, block)), ...copyOf(state, map) }
}

function describe({ state, tree, by }: Viewer, inode: number, path: string): ArchiveEntry {
  const { type, mode, sizeBytes, modifiedMs, target, map } = tree.inode(inode)
  const mayRead = type === 'link' || tree.may('read', inode, by)
  const isClosed = !mayRead || (type === 'directory' && !tree.may('enter', inode, by))
  const hasContents = map !== undefined && sizeBytes > 0
  return {
    ...{ path, inode, type, mode, sizeBytes, modifiedMs, isClosed, isOwned: tree.owns(inode, by) },
    ...(target !== undefined && { target }),
    ...(hasContents && copyOf(state, map)),
    ...(hasContents && mayRead && { contents: { map, key: state.deriveKey(map) } }),
  }
}

function copyOf({ maps, peers }: CatalogState, map: number): Pick<ArchiveEntry, 'copy'> {
  const copy = maps.copyOf(map)
  return copy ? { copy: { ...copy, node: peers.peerOf(copy.node) } } : {}
}

/** Returns the file that a link leads to, as a job would stage it. Returns any other inode unchanged. */
function followLink({ tree, by }: Viewer, inode: number, path: string): number {
  if (tree.inode(inode).type !== 'link') return inode
  try {
    const target = tree.findExisting({ path }, by).inode
    return tree.inode(target).type === 'file' ? target : inode
  } catch (thrown) {
    // A broken link has nothing to recall.
    if (thrown instanceof RoostError) return inode
    throw thrown
  }
}
