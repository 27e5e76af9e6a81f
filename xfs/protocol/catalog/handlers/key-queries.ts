import { RoostError, weigh, type PeerId } from '../../../../overlay/index.ts'
import { afterPrefix, compareKeys, entriesInKeyOrder, isKeyPath, type ListedKey } from '../bucket/index.ts'
import { locate } from '../history/index.ts'
import type { CatalogQuery, CatalogReply } from '../messages.ts'
import { PATH_BYTES_MAX, wantsDirectory } from '../path.ts'
import { posixError } from '../posix.ts'
import type { Inode } from '../rows.ts'
import { PAGE_WEIGHT_MAX } from '../search.ts'
import { ROOT, type Tree } from '../tree.ts'
import { ifFound, isDirectoryKey, requireKeyWritable, requireNoDirectoryLink } from './key-paths.ts'
import { partsOf, requireMultipart, rowKey } from './multipart-commands.ts'
import { locateExtents, summarizeInode } from './replies.ts'
import { withDamage } from './damage.ts'
import type { CatalogState } from './state.ts'

/** Queries about S3 keys and multipart uploads. */

type QueryOf<Type extends CatalogQuery['type']> = Extract<CatalogQuery, { readonly type: Type }>

/** The maximum number of entries examined for one page, including those that are not keys. */
const SEEN_COUNT_MAX = 2_000

export function answerKeyQuery(
  state: CatalogState,
  query: QueryOf<'keys' | 'open-key' | 'key-writable' | 'multiparts' | 'parts'>,
  peer: PeerId,
): CatalogReply {
  const isForWriting = query.type === 'key-writable' || query.type === 'parts'
  state.requireAllowed(isForWriting ? 'fs.write' : 'fs.read', query.by, peer)
  const by = state.peers.find(query.by) ?? -1
  switch (query.type) {
    case 'keys':
      return listKeys(state, query, by)
    case 'open-key':
      return query.part ? openPart(state, { key: query.key, ...query.part }, by) : openKey(state, query, by)
    case 'key-writable':
      requireKeyWritable(state, query, by)
      return { type: 'done' }
    case 'multiparts': {
      const { items, isComplete } = pageOf(multipartsOf(state, query, by), PAGE_WEIGHT_MAX)
      return { type: 'multiparts', uploads: items, isComplete }
    }
    case 'parts': {
      const { details, version } = requireMultipart(state, query, by)
      const { items, isComplete } = pageOf(partsOf(state, query.upload, query.after), PAGE_WEIGHT_MAX - weigh(details))
      return { type: 'parts', details, version, parts: items, isComplete }
    }
  }
}

function openKey(state: CatalogState, { key, isStat }: QueryOf<'open-key'>, by: number): CatalogReply {
  const found = findPath(state, key, by)
  if (!found) throw posixError('ENOENT', key)
  const { tree, inode } = found
  const { type, map, note } = tree.inode(inode)
  if (wantsDirectory(key) ? !isDirectoryKey(tree, inode) : type !== 'file') throw posixError('ENOENT', key)
  tree.require('read', inode, by, key)
  if (!isStat) state.maps.requireUnfreed(map, key)
  const entry = { ...summarizeInode(state, inode, tree), changedMs: lastModifiedMsOf(state, key, by) }
  return withDamage(state, tree, { type: 'file', entry, ...(note && { note }), ...openMap(state, map) })
}

function openPart(
  state: CatalogState,
  wanted: { readonly key: string; readonly upload: number; readonly number: number },
  by: number,
): CatalogReply {
  requireMultipart(state, wanted, by)
  const part = state.rows.parts.get(rowKey(wanted.upload, wanted.number))
  if (!part) throw posixError('ENOENT', wanted.key)
  // A part has no inode, and a reader needs only its size and version.
  const entry = { ...summarizeInode(state, ROOT, state.tree), sizeBytes: part.sizeBytes, version: part.map }
  return { type: 'file', entry, ...openMap(state, part.map) }
}

function openMap(state: CatalogState, map: number | undefined) {
  if (map === undefined || !state.maps.exists(map)) return locateExtents(state, [])
  return { map: { map, key: state.deriveKey(map) }, ...locateExtents(state, state.maps.block(map, 0)) }
}

function findPath(state: CatalogState, key: string, by: number): { tree: Tree; inode: number } | undefined {
  if (key !== '' && !isKeyPath(key)) return undefined
  return ifFound(() => {
    const { tree, place } = state.enterTree({ path: `/${key}` }, by)
    return { tree, inode: tree.findExisting(place, by).inode }
  })
}

/**
 * Returns when an existing key last got new contents. A key also gets other contents if a directory above it is renamed or a link
 * is replaced, and clients skip a key of the same size unless this time advances.
 */
function lastModifiedMsOf(state: CatalogState, key: string, by: number): number {
  const { tree, place } = state.enterTree({ path: `/${key}` }, by)
  const visited: number[] = []
  const { inode = ROOT } = tree.find(place, by, { visit: (one) => visited.push(one) })
  const timesMs = visited.map((one) => {
    const { type, changedMs, contentsMs } = tree.inode(one)
    if (type !== 'directory') return contentsMs ?? changedMs
    // Only the change log knows of renames before format 6.
    const path = tree === state.tree ? locate(tree, tree.namesOf(one)[0]).location.path : ''
    return Math.max(contentsMs ?? 0, state.changes.arrivalMsOf(path))
  })
  return timesMs.reduce((one, other) => Math.max(one, other), ownTimeMsOf(tree.inode(inode)))
}

function ownTimeMsOf({ type, changedMs, contentsMs = changedMs }: Inode): number {
  return type === 'directory' ? changedMs : contentsMs
}

/** Returns when a directory or one above it was last renamed, as far as their inodes record that. */
function renamedMsOf(tree: Tree, directory: number): number {
  let latestMs = 0
  for (let at = directory; at !== ROOT; at = tree.inode(at).parent!)
    latestMs = Math.max(latestMs, tree.inode(at).contentsMs ?? 0)
  return latestMs
}

function listKeys(state: CatalogState, query: QueryOf<'keys'>, by: number): CatalogReply {
  const keys: ListedKey[] = []
  let [weight, seenCount, last] = [0, 0, query.after]
  for (const { isHidden, ...listed } of walkKeys(state, query, by)) {
    weight += weigh(listed)
    if (keys.length === query.count || weight > PAGE_WEIGHT_MAX || seenCount++ === SEEN_COUNT_MAX)
      return { type: 'keys', keys, next: last }
    if (!isHidden) keys.push(listed)
    last = listed.key
  }
  return { type: 'keys', keys }
}

/**
 * Yields the keys and common prefixes of a listing. Throws `EACCES` at a directory that the member may not list:
 * S3 cannot report an omission, and a sync would take it for a deletion.
 */
function* walkKeys(
  state: CatalogState,
  { prefix, delimiter, after, hasOwners }: QueryOf<'keys'>,
  by: number,
): Generator<ListedKey & { readonly isHidden?: true }, void, void> {
  const base = prefix.slice(0, prefix.lastIndexOf('/') + 1)
  const top = findPath(state, base, by)
  if (!top) return
  requireNoDirectoryLink(state, base, by)
  const { tree } = top
  const groupOf = (key: string): string | undefined => {
    const at = delimiter !== '' && key.startsWith(prefix) ? key.indexOf(delimiter, prefix.length) : -1
    return at < 0 ? undefined : key.slice(0, at + delimiter.length)
  }
  const skipped = groupOf(after)
  /** The lowest key that is still wanted. */
  let from = compareKeys(after, prefix) < 0 ? prefix : skipped === undefined ? `${after}\0` : afterPrefix(skipped)
  if (!from.startsWith(prefix)) return
  const arrivalMsOf = (directory: number, key: string): number =>
    Math.max(renamedMsOf(tree, directory), state.changes.arrivalMsOf(key))
  const levelOf = (directory: number, above: string) => {
    for (const right of ['read', 'enter'] as const) tree.require(right, directory, by, `/${above}`)
    const sorted = {
      get: (name: string) => tree.entry(directory, name),
      after: (name: string) => tree.entriesAfter(directory, name),
      isDirectory: (inode: number) => tree.inode(inode).type === 'directory',
    }
    return {
      directory,
      above,
      arrivalMs: arrivalMsOf(directory, above),
      entries: entriesInKeyOrder(sorted, from.startsWith(above) ? from.slice(above.length) : ''),
    }
  }
  const describeKey = (key: string, inode: number, sinceMs: number): ListedKey => {
    const { sizeBytes, version, note, owner } = tree.inode(inode)
    const changedMs = Math.max(ownTimeMsOf(tree.inode(inode)), sinceMs)
    // The tag is a hash of the contents, so only readers get it.
    const tag = note && tree.may('read', inode, by) && { tag: note.tag }
    return { key, file: { sizeBytes, changedMs, version, ...tag, ...(hasOwners && { owner: state.ownerId(owner) }) } }
  }
  const levels = [levelOf(top.inode, base)]
  if (base !== '' && base === from && isDirectoryKey(tree, top.inode))
    yield describeKey(base, top.inode, arrivalMsOf(top.inode, base))
  for (let level = levels.at(-1); level; level = levels.at(-1)) {
    const next = level.entries.next()
    if (next.done) {
      levels.pop()
      continue
    }
    const [name, inode] = next.value
    const key = level.above + name
    if (!key.startsWith(prefix)) return
    if (key.length > PATH_BYTES_MAX) throw posixError('ENAMETOOLONG', `${key.slice(0, 40)}...`)
    const group = groupOf(key)
    if (group !== undefined) {
      if (compareKeys(group, from) < 0) continue
      yield { key: group }
      from = afterPrefix(group)
      // Seek past the other names of the group.
      if (group !== key || !wantsDirectory(key)) levels[levels.length - 1] = levelOf(level.directory, level.above)
    } else if (wantsDirectory(key)) {
      if (compareKeys(key, from) >= 0 && isDirectoryKey(tree, inode))
        yield describeKey(key, inode, arrivalMsOf(inode, key))
      levels.push(levelOf(inode, key))
    } else if (tree.inode(inode).type === 'file') yield describeKey(key, inode, level.arrivalMs)
    else {
      const file = linkedFile(tree, level.directory, name, by)
      if (file === undefined) yield { key, isHidden: true }
      else yield describeKey(key, file, ifFound(() => lastModifiedMsOf(state, key, by)) ?? level.arrivalMs)
    }
  }
}

/** Returns the file that a symbolic link leads to, if it leads to one. */
function linkedFile(tree: Tree, at: number, path: string, by: number): number | undefined {
  try {
    const { inode } = tree.findExisting({ at, path }, by)
    return tree.inode(inode).type === 'file' ? inode : undefined
  } catch (thrown) {
    if (thrown instanceof RoostError) return undefined
    throw thrown
  }
}

function* multipartsOf(state: CatalogState, { prefix, after }: QueryOf<'multiparts'>, by: number) {
  for (const [upload, { key, startedMs, by: owner }] of state.rows.multiparts.entriesFrom(rowKey(after + 1)))
    if (key.startsWith(prefix) && (owner === by || state.tree.ownsVolume(by)))
      yield { upload: Number(upload), key, startedMs }
}

function pageOf<Item>(all: Iterable<Item>, weightMax: number): { items: Item[]; isComplete: boolean } {
  const items: Item[] = []
  let weight = 0
  for (const item of all) {
    weight += weigh(item)
    if (weight > weightMax) return { items, isComplete: false }
    items.push(item)
  }
  return { items, isComplete: true }
}
