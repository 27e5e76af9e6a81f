import type { PeerId } from '../../../../overlay/index.ts'
import { CAPABILITY_MS, signCapability } from '../../capability.ts'
import { findDamage, withDamage } from './damage.ts'
import { findBelow } from '../search.ts'
import { pageOf } from '../listing.ts'
import { LOCK_END } from '../lock-ranges.ts'
import { HELD_COUNT_MAX, LOCKS_COUNT_MAX, type CatalogQuery, type CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import type { Volume } from '../rows.ts'
import { ROOT, type ExistingPath, type Tree } from '../tree.ts'
import { describeInode, entryReply, entryReplyWithDeadlines, locateExtents, summarizeInode } from './replies.ts'
import { listReaders } from './readers-query.ts'
import type { CatalogState } from './state.ts'
import { listSubtree } from './subtree-query.ts'

/** Read-only queries. */

/** The maximum number of extents scanned for one reply. */
const SEEN_COUNT_MAX = 10_000

/** Answers a query about a path, which a node sends on behalf of a member. */
export function answerPathQuery(
  state: CatalogState,
  query: Extract<CatalogQuery, { type: 'look' | 'readers' | 'list' | 'subtree' | 'names' | 'find' | 'open' | 'locks' }>,
  peer: PeerId,
): CatalogReply {
  state.requireAllowed('fs.read', query.by, peer)
  // An unknown member gets a number that matches no owner.
  const by = state.peers.find(query.by) ?? -1
  // The root has no parent that could hide its attributes and ACL.
  state.tree.require('enter', ROOT, by, query.place.path)
  const { tree, place } = state.selectTree(query.place)
  const resolved = tree.findExisting(place, by, { isLink: query.type === 'look' && query.isLink })
  if (query.type === 'look')
    return withDamage(
      state,
      tree,
      tree === state.tree ? entryReplyWithDeadlines(state, resolved) : entryReply(state, resolved.inode, tree),
    )
  if (query.type === 'readers') return listReaders(state, tree, resolved, query.from)
  tree.require('read', resolved.inode, by, resolved.path)
  if (query.type === 'find') return findEntries(state, tree, resolved, query, by)
  if (query.type === 'subtree') return listSubtree(state, tree, resolved, { after: query.after, by })
  if (query.type === 'locks') return listLocks(state, tree, resolved)
  if (query.type === 'names') return listNames(state, tree, resolved, query.after)
  if (query.type === 'list') return listEntries(state, tree, resolved, query.after)
  return withDamage(state, tree, openFile(state, tree, resolved))
}

function listEntries(state: CatalogState, tree: Tree, resolved: ExistingPath, after: string): CatalogReply {
  const { items, isWhole } = pageOf(tree, resolved, after, (name, inode) => ({
    name,
    entry: summarizeInode(state, inode, tree),
  }))
  return { type: 'entries', entries: items, isWhole }
}

function listNames(state: CatalogState, tree: Tree, resolved: ExistingPath, after: string): CatalogReply {
  const { items, isWhole } = pageOf(tree, resolved, after, (name) => name)
  return { type: 'names', names: items, isWhole }
}

function findEntries(
  state: CatalogState,
  tree: Tree,
  { inode: directory, path }: ExistingPath,
  { where, after }: { where: string; after: string },
  by: number,
): CatalogReply {
  if (tree.inode(directory).type !== 'directory') throw posixError('ENOTDIR', path)
  const { found, ...rest } = findBelow(
    tree,
    { directory, above: path.replace(/\/+$/, ''), where, after },
    {
      wallMs: state.host.runtime.wallMs,
      ownerOf: (inode) => state.ownerId(tree.inode(inode).owner),
      isDamaged: (inode) => findDamage(state, inode) !== undefined,
      isArchived: ({ map }) => state.maps.isFreed(map),
      isOpen: (inode) => (['read', 'enter'] as const).every((right) => tree.may(right, inode, by)),
    },
  )
  return {
    type: 'found',
    found: found.map((one) => ({ path: one.path, entry: summarizeInode(state, one.inode, tree) })),
    ...rest,
  }
}

function openFile(state: CatalogState, tree: Tree, { inode, path }: ExistingPath): CatalogReply {
  const { type, map } = tree.inode(inode)
  if (type === 'directory') throw posixError('EISDIR', path)
  state.maps.requireUnfreed(map, path)
  const first = locateExtents(state, map === undefined ? [] : state.maps.block(map, 0))
  // The map of a file that was truncated to zero has no blocks, so there are none to fetch later.
  const more = map !== undefined && state.maps.exists(map) && { map: { map, key: state.deriveKey(map) } }
  return { type: 'file', entry: describeInode(state, inode, tree), ...more, ...first }
}

export function readBlock(
  state: CatalogState,
  { map, key, block }: Extract<CatalogQuery, { type: 'block' }>,
): CatalogReply {
  requireReadableMap(state, { map, key })
  state.maps.requireUnfreed(map, '')
  return { type: 'block', ...locateExtents(state, state.maps.block(map, block)) }
}

/** Throws unless a map still exists, and the key is the one that its readers get. */
export function requireReadableMap(
  state: CatalogState,
  { map, key }: { readonly map: number; readonly key: Uint8Array },
): void {
  if (key.join() !== state.deriveKey(map).join())
    throw posixError('EACCES', `map ${map}`, 'invalid key for this file map')
  if (!state.maps.exists(map))
    throw posixError('ESTALE', `map ${map}`, 'this version of the file has expired; open the file again')
}

/** Lists the locks on a file. Files in snapshots are immutable and have none. */
function listLocks(state: CatalogState, tree: Tree, { inode }: ExistingPath): CatalogReply {
  const held = tree === state.tree ? [...state.locks.held(inode, state.atMs)] : []
  const locks = held.slice(0, LOCKS_COUNT_MAX)
  return {
    type: 'locks',
    locks: locks.map(({ holder, range: { until, ...range } }) => ({
      node: state.peers.peerOf(holder.node),
      member: state.peers.peerOf(holder.member),
      ...range,
      ...(until !== LOCK_END && { until }),
    })),
  }
}

export function listStoredObjects(state: CatalogState, from: string, peer: PeerId): CatalogReply {
  const store = state.peers.find(peer)
  const hashes: string[] = []
  let [last, seenCount] = [from, 0]
  for (const { key, extent } of state.maps.extentsFrom(from)) {
    // Pages end between blocks. One more block always fits, because it is smaller than half a page.
    const isFull = hashes.length > HELD_COUNT_MAX / 2 || seenCount > SEEN_COUNT_MAX
    if (isFull && key !== last) return { type: 'held', hashes, next: `${last}!` }
    if (store !== undefined && extent.stores.includes(store)) hashes.push(extent.hash)
    last = key
    seenCount++
  }
  return { type: 'held', hashes }
}

export function issueCapability(
  state: CatalogState,
  { id, epoch }: Volume,
  { right, by }: Extract<CatalogQuery, { type: 'permit' }>,
  holder: PeerId,
): CatalogReply {
  const { runtime, members } = state.host
  // Catalog replicas repair files, and archives recall them, on their own authority, not on behalf of a member.
  const isOwnWork = by === holder && (members(id).includes(holder) || (right === 'write' && hasFreed(state, holder)))
  if (!isOwnWork) state.requireAllowed(`fs.${right}`, by, holder)
  const untilMs = Math.floor(runtime.wallMs + CAPABILITY_MS)
  return {
    type: 'permit',
    capability: signCapability({ volume: id, right, holder, untilMs, ...(epoch && { epoch }) }, runtime),
  }
}

/** Reports whether a node has the only copy of some map in one of its archives. */
function hasFreed({ rows, peers }: CatalogState, node: PeerId): boolean {
  const number = peers.find(node)
  for (const [, copy] of rows.archived.entriesFrom('')) if (copy.isFreed && copy.node === number) return true
  return false
}
