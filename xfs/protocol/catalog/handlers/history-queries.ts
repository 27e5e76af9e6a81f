import { weigh, type PeerId } from '../../../../overlay/index.ts'
import type { ChangeEvent, TrashEntry } from '../history-messages.ts'
import type { Change, Location } from '../history-rows.ts'
import { canonicalPath, isAtOrBelow, maySee } from '../history/index.ts'
import type { CatalogQuery, CatalogReply } from '../messages.ts'
import { namesOf } from '../path.ts'
import type { InodeType } from '../rows.ts'
import { ROOT, type Tree } from '../tree.ts'
import type { CatalogState } from './state.ts'

/**
 * Queries about the trash and the change log. A member sees a path only if they could have found it at the time, and
 * if no directory on it is closed to them now. In the trash, they see only what they own or have removed.
 */

/** A page ends at this weight. That leaves room in the reply for one more item with the longest paths. */
const PAGE_WEIGHT = 20_000

type QueryOf<Type> = Extract<CatalogQuery, { readonly type: Type }>

export function answerHistoryQuery(
  state: CatalogState,
  query: QueryOf<'trash' | 'changes'>,
  peer: PeerId,
): CatalogReply {
  state.requireAllowed('fs.read', query.by, peer)
  const by = state.peers.find(query.by) ?? -1
  state.tree.require('enter', ROOT, by, query.path)
  return query.type === 'trash' ? listTrash(state, query, by) : listChanges(state, query, by)
}

function listTrash({ tree, trash, access }: CatalogState, query: QueryOf<'trash'>, by: number): CatalogReply {
  // A file that was overwritten through a symbolic link is kept under the link's target.
  const own = canonicalPath(tree, query.path, by, { isLink: true })
  const path = trash.at(own).next().done ? canonicalPath(tree, query.path, by) : own
  const depth = namesOf(path).length
  const entries: TrashEntry[] = []
  const { evictedMs } = trash
  const page = { type: 'trash', path, entries, ...(evictedMs !== undefined && { evictedMs }) } as const
  let weight = 0
  for (const { key, id, trashed } of trash.within(path, query.from)) {
    const current = lookUp(tree, trashed, by, depth)
    if (current === 'hidden' || !access.isInOwnTrash(trashed, by)) continue
    if (weight > PAGE_WEIGHT) return { ...page, next: key }
    const { number, inode, reason, atMs, groupMs, remover } = trashed
    const database = trash.databaseOf(trashed)
    const entry = {
      id,
      path: trashed.path,
      type: inode.type,
      inode: number,
      sizeBytes: inode.sizeBytes,
      reason,
      atMs,
      groupMs,
      version: inode.version,
      idleMs: Math.max(0, atMs - inode.changedMs),
      ...(remover !== undefined && { remover }),
      ...(database !== undefined && { database }),
    }
    entries.push(current === 'missing' ? entry : { ...entry, currentType: current })
    weight += weigh(entries.at(-1))
  }
  return page
}

function listChanges(state: CatalogState, query: QueryOf<'changes'>, by: number): CatalogReply {
  const { tree, changes } = state
  // A watch that resumes may find its path removed.
  if (query.cursor === undefined) tree.require('read', tree.findExisting(query, by).inode, by, query.path)
  const path = canonicalPath(tree, query.path, by)
  const depth = namesOf(path).length
  const events: ChangeEvent[] = []
  let weight = 0
  for (const [id, change] of query.cursor === undefined ? [] : changes.after(query.cursor)) {
    // Renaming a directory also moves a watched path inside it.
    const isWatched = (location: Location): boolean =>
      (isAtOrBelow(location.path, path) || (change.kind === 'rename' && isAtOrBelow(path, location.path))) &&
      lookUp(tree, location, by, depth) !== 'hidden'
    const event = eventOf(change, isWatched)
    if (!event) continue
    const cursor = changes.cursorOf(id)
    events.push({ cursor, ...event })
    weight += weigh(events.at(-1))
    if (weight > PAGE_WEIGHT) return { type: 'changes', path, events, cursor, hasMore: true }
  }
  return { type: 'changes', path, events, cursor: changes.cursorOf(changes.lastId), hasMore: false }
}

/** Describes a change to a watcher. A rename with only one visible side becomes a creation or a removal. */
function eventOf(change: Change, isWatched: (location: Location) => boolean): Omit<ChangeEvent, 'cursor'> | undefined {
  const { kind, path, from, type, atMs } = change
  if (from && isWatched(from))
    return isWatched(change)
      ? { kind, path, from: from.path, type, atMs }
      : { kind: 'remove', path: from.path, type, atMs }
  return isWatched(change) ? { kind: from ? 'create' : kind, path, type, atMs } : undefined
}

/** Returns what has a recorded path now, for a member who knows its first `knownDepth` names. Follows no links. */
export function lookUp(
  tree: Tree,
  location: Location,
  by: number,
  knownDepth: number,
): InodeType | 'missing' | 'hidden' {
  if (!maySee(tree, location, by, knownDepth)) return 'hidden'
  let inode: number | undefined = ROOT
  for (const [depth, name] of location.path.split('/').filter(Boolean).entries()) {
    if (tree.inode(inode).type !== 'directory') return 'missing'
    if (!tree.may('enter', inode, by) || (depth >= knownDepth && !tree.may('read', inode, by))) return 'hidden'
    inode = tree.entry(inode, name)
    if (inode === undefined) return 'missing'
  }
  return tree.inode(inode).type
}
