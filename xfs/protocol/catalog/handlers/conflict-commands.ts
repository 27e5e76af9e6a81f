import { RoostError, type PeerId } from '../../../../overlay/index.ts'
import { volumeNameOf } from '../../objects.ts'
import { CONFLICTS_COUNT_MAX, type ConflictRow } from '../conflict-messages.ts'
import { idKey } from '../history-rows.ts'
import type { CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import { ROOT, type ExistingPath } from '../tree.ts'
import {
  conflictIdOf,
  isOpen,
  openConflictsOf,
  VERSION_ENTRIES_COUNT_MAX,
  versionsOf,
  type OpenConflict,
} from './conflict-queries.ts'
import type { CatalogState, CommandOf } from './state.ts'
import { renameEntry, unlink } from './tree-commands.ts'
import { filesBeingWritten } from './writers.ts'

/**
 * A conflict is a row that points at two names in one directory. It holds no data and grants no rights: resolving it does
 * what the member could do with `rm` and `mv`, but at once, and only to the versions that they have seen.
 */

/** Records a conflict, in place of any earlier one about the same names. */
export function addConflict(state: CatalogState, command: CommandOf<'add-conflict'>, by: number): CatalogReply {
  const { tree, rows, peers } = state
  const { kind, place, copy, machine, atMs } = command
  const { directory, name = '', inode, path } = tree.find(place, by, { isLink: true })
  if (name === '' && (inode !== ROOT || kind !== 'permissions' || copy !== undefined)) throw posixError('EINVAL', path)
  if (copy === '' || copy === name) throw posixError('EINVAL', path)
  const owner = inode === undefined ? by : tree.inode(inode).owner
  const author = (command.author === undefined ? undefined : peers.find(command.author)) ?? owner
  const row: ConflictRow = { kind, path, directory, name, ...(copy && { copy }), merger: by, author, machine, atMs }
  if (!isOpen(tree, row)) throw posixError('ENOENT', path)
  const earlier = [...rows.conflicts.entriesFrom('')]
  const number = Number(earlier.at(-1)?.[0] ?? 0) + 1
  const remaining = new Map<string, ConflictRow>()
  for (const [key, one] of earlier)
    if (isOpen(tree, one) && !isSameConflict(one, row)) remaining.set(key, one)
    else rows.conflicts.delete(key)
  if (remaining.size >= CONFLICTS_COUNT_MAX) {
    const keys = [...remaining.keys()]
    rows.conflicts.delete(keys.find((key) => remaining.get(key)?.merger === by) ?? keys[0]!)
  }
  rows.conflicts.set(idKey(number), row)
  return { type: 'done' }
}

function isSameConflict(one: ConflictRow, other: ConflictRow): boolean {
  if (one.directory !== other.directory || one.copy !== other.copy) return false
  return one.copy !== undefined || (one.name === other.name && one.kind === other.kind)
}

/** Throws `EBUSY` if the version that would be discarded is open for writing, and so may not be finished. */
export function admitResolution(state: CatalogState, { by, id, keep }: CommandOf<'resolve-conflict'>): void {
  const open = findConflict(state, by, id)
  if (!open || keep === 'both') return
  const written = filesBeingWritten(state)
  const isBusy = versionsOf(state.tree, open)[keep === 'other' ? 'current' : 'other'].some(({ inode }) =>
    written.has(inode),
  )
  // The sender is not authorised yet, so the error names no path.
  if (isBusy) throw posixError('EBUSY', `conflict ${id}`, 'the version to discard is open for writing')
}

function findConflict(state: CatalogState, member: PeerId, id: string): OpenConflict | undefined {
  const key = idKey(Number.parseInt(id, 10))
  const [open] = openConflictsOf(state, member, key)
  return open?.key === key ? open : undefined
}

/** Keeps one version or both. It checks everything before it changes anything. */
export function resolveConflict(state: CatalogState, command: CommandOf<'resolve-conflict'>, by: number): CatalogReply {
  const { tree, rows } = state
  const { id, keep, atMs } = command
  const volume = volumeNameOf(state.requireVolume().id)
  const open = findConflict(state, command.by, id)
  const hint = `list the conflicts again with \`roost fs conflicts ${volume}\``
  if (!open) throw new RoostError('ENOENT', `volume ${volume} has no conflict ${id}`, { hint })
  const { key, row, path } = open
  const versions = versionsOf(tree, open)
  if (keep !== 'both' && conflictIdOf(state, open, versions) !== id)
    throw new RoostError('ESTALE', `${path}: a version has changed since the conflict was listed`, { hint })
  if (keep === 'other' && row.copy === undefined && row.kind !== 'removed' && row.kind !== 'restored')
    throw posixError('EINVAL', path, 'this conflict has no other version')
  const losers = { current: versions.other, other: versions.current, both: [] }[keep]
  const winners = keep === 'other' ? versions.other.filter(({ directory }) => directory === row.directory) : []
  requireDiscardable(state, losers, by)
  for (const winner of winners) {
    tree.requireRemovable(winner, by)
    requireUnlocked(state, winner)
  }
  const renames = winners.map(({ directory: at, name = '' }) => ({
    from: { at, path: name },
    to: { at, path: row.name + name.slice(row.copy?.length) },
  }))
  for (const { to } of renames) {
    const { inode } = tree.find(to, by, { isLink: true })
    if (inode !== undefined && !losers.some((loser) => loser.inode === inode)) throw posixError('EEXIST', to.path)
  }
  for (const loser of losers.toReversed()) unlink(state, loser, { atMs, groupMs: state.atMs })
  for (const names of renames) renameEntry(state, { type: 'rename', by: command.by, atMs, ...names }, by, state.atMs)
  rows.conflicts.delete(key)
  return { type: 'done' }
}

function requireDiscardable(state: CatalogState, entries: readonly ExistingPath[], by: number): void {
  const { tree, retention } = state
  const [top] = entries
  if (!top) return
  const hint = 'remove the version that you do not want with `roost fs rm`, or rename the copy with `roost fs mv`'
  if (!state.requireVolume().trashMs)
    throw new RoostError('CONFLICT', `${top.path} would be lost for good, because the volume keeps no trash`, { hint })
  if (entries.length > VERSION_ENTRIES_COUNT_MAX)
    throw new RoostError('CONFLICT', `${top.path} has more than ${VERSION_ENTRIES_COUNT_MAX} entries`, { hint })
  for (const entry of entries) {
    tree.require('enter', entry.directory, by, entry.path)
    tree.requireRemovable(entry, by)
    retention.pins.requireNone(entry.inode, state.atMs, entry.path)
    requireUnlocked(state, entry)
  }
}

function requireUnlocked({ locks, atMs }: CatalogState, { inode, path }: ExistingPath): void {
  if (!locks.held(inode, atMs).next().done) throw posixError('EAGAIN', path, 'a program has locked it')
}
