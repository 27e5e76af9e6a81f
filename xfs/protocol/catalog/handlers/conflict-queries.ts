import { toString } from 'uint8arrays/to-string'
import { DATABASE_SUFFIXES, weigh, type PeerId } from '../../../../overlay/index.ts'
import type { Conflict, ConflictKind, ConflictRow, ConflictVersion } from '../conflict-messages.ts'
import type { CatalogQuery, CatalogReply } from '../messages.ts'
import { PATH_BYTES_MAX } from '../path.ts'
import { ROOT, type ExistingPath, type Tree } from '../tree.ts'
import { visiblePathOf } from '../visible-paths.ts'
import type { CatalogState } from './state.ts'

/** Lists conflicts. Their members and the volume's owner see them, as long as they can find their paths. */

/** The most entries of one version that a command moves to the trash. It blocks other commands for about 0.2 s. */
export const VERSION_ENTRIES_COUNT_MAX = 20_000
/** A page ends at this weight. That leaves room in the reply for one more conflict with the longest paths. */
const PAGE_WEIGHT = 20_000

/** The kinds in which the version at the path is the merged side's. */
const MERGED_IN_PLACE: ReadonlySet<ConflictKind> = new Set(['displaced', 'restored'])

/** A conflict that is not resolved, with the present paths of its versions. */
export interface OpenConflict {
  readonly key: string
  readonly row: ConflictRow
  readonly path: string
  readonly copyPath: string | undefined
}

export function listConflicts(
  state: CatalogState,
  query: Extract<CatalogQuery, { readonly type: 'conflicts' }>,
  peer: PeerId,
): CatalogReply {
  state.requireAllowed('fs.read', query.by, peer)
  const conflicts: Conflict[] = []
  let weight = 0
  for (const open of openConflictsOf(state, query.by, query.from)) {
    if (weight > PAGE_WEIGHT) return { type: 'conflicts', conflicts, next: open.key }
    const versions = versionsOf(state.tree, open)
    const conflict = describeConflict(state, open, versions)
    conflicts.push(conflict)
    // Walking a large version takes time, so its entries count too.
    weight += weigh(conflict) + versions.current.length + versions.other.length
  }
  return { type: 'conflicts', conflicts }
}

/** Yields the conflicts that a member may see, oldest first. */
export function* openConflictsOf(state: CatalogState, member: PeerId, from = ''): Generator<OpenConflict, void> {
  const { tree, rows, peers } = state
  const by = peers.find(member) ?? -1
  for (const [key, row] of rows.conflicts.entriesFrom(from)) {
    if (!isOpen(tree, row) || !(tree.actsAs(row.merger, by) || tree.actsAs(row.author, by))) continue
    const path = visiblePathOf(tree, row, by, by === row.merger ? row.path : '')
    const copyPath = row.copy && path && path.slice(0, -row.name.length) + row.copy
    if (path !== undefined && (copyPath ?? '').length <= PATH_BYTES_MAX) yield { key, row, path, copyPath }
  }
}

/** Returns false once someone has removed or renamed the copy or, if there is none, the entry. */
export function isOpen(tree: Tree, { directory, name, copy = name }: ConflictRow): boolean {
  return copy === '' || tree.entry(directory, copy) !== undefined
}

/** The entries of a conflict's versions, each directory before its contents. */
export interface ConflictEntries {
  readonly current: readonly ExistingPath[]
  readonly other: readonly ExistingPath[]
}

/** Lists up to one more than `VERSION_ENTRIES_COUNT_MAX` entries of each version. A database includes its logs. */
export function versionsOf(tree: Tree, { row, path, copyPath }: OpenConflict): ConflictEntries {
  const { directory, kind } = row
  const entriesOf = (name: string, top: string): ExistingPath[] => {
    const main = name === '' ? ROOT : tree.entry(directory, name)
    const entries: ExistingPath[] = main === undefined ? [] : [{ directory, name, inode: main, path: top }]
    if (kind === 'permissions' || kind === 'unmoved') return entries
    for (const suffix of DATABASE_SUFFIXES) {
      const inode = tree.entry(directory, name + suffix)
      if (inode !== undefined && tree.inode(inode).type === 'file')
        entries.push({ directory, name: name + suffix, inode, path: top + suffix })
    }
    for (const parent of entries)
      for (const [child, inode] of tree.entriesAfter(parent.inode, '')) {
        if (entries.length > VERSION_ENTRIES_COUNT_MAX) return entries
        // Errors name only the top, because the member may be unable to list what is below it.
        entries.push({ directory: parent.inode, name: child, inode, path: top })
      }
    return entries
  }
  return { current: entriesOf(row.name, path), other: row.copy && copyPath ? entriesOf(row.copy, copyPath) : [] }
}

/** Returns the row's number, and a digest of both versions. */
export function conflictIdOf(state: CatalogState, { key, row }: OpenConflict, versions: ConflictEntries): string {
  const states = [versions.current, versions.other].map((entries) =>
    entries.map(({ name, inode }) => `${name}/${inode}/${state.tree.inode(inode).version}`).join('/'),
  )
  const digest = state.host.runtime.crypto.hash([state.requireVolume().secret, 'conflict', row.atMs, ...states])
  return `${Number(key)}-${toString(digest.subarray(0, 4), 'base16')}`
}

function describeConflict(state: CatalogState, open: OpenConflict, versions: ConflictEntries): Conflict {
  const { kind, machine, atMs, merger, author } = open.row
  const describe = (
    [top]: readonly ExistingPath[],
    path: string | undefined,
    member: number,
  ): ConflictVersion | undefined => {
    if (!top || top.path !== path) return undefined
    const { type, sizeBytes, modifiedMs } = state.tree.inode(top.inode)
    return { path, type, sizeBytes, modifiedMs, author: state.peers.peerOf(member) }
  }
  const current = describe(versions.current, open.path, MERGED_IN_PLACE.has(kind) ? merger : author)
  const other = describe(versions.other, open.copyPath, MERGED_IN_PLACE.has(kind) ? author : merger)
  return {
    id: conflictIdOf(state, open, versions),
    kind,
    path: open.path,
    members: Array.from(new Set([merger, author]), (member) => state.peers.peerOf(member)),
    machine,
    atMs,
    ...(current && { current }),
    ...(other && { other }),
  }
}
