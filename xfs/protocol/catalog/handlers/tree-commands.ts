import { volumeNameOf } from '../../objects.ts'
import { groupRights, type Access, type DirectoryModel } from '../access.ts'
import type { EntryName } from '../entry-names.ts'
import type { TrashCause } from '../history-rows.ts'
import type { CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import type { Inode } from '../rows.ts'
import type { ExistingPath } from '../tree.ts'
import { entryReply } from './replies.ts'
import type { CatalogState, CommandOf, Moment } from './state.ts'

/** Commands that create, rename and remove directory entries. */

export function createEntry(
  state: CatalogState,
  { place, atMs }: CommandOf<'make-directory' | 'make-link'>,
  by: number,
  made: Pick<Inode, 'type' | 'mode' | 'target'> & Partial<Inode>,
): CatalogReply {
  const resolved = state.tree.find(place, by, { isLink: true })
  const name = state.tree.requireFree(resolved, by)
  if (made.target === '') throw posixError('ENOENT', resolved.path, 'the target of a symbolic link cannot be empty')
  return entryReply(state, createInode(state, resolved.directory, name, { ...made, owner: by }, atMs))
}

/** Makes a directory. With `like`, it has that group and those ACLs, and inherits none. */
export function makeDirectory(state: CatalogState, command: CommandOf<'make-directory'>, by: number): CatalogReply {
  const { like, mode, isImplicit } = command
  const access = like && accessLike(state, like, mode, by)
  const reply = createEntry(state, command, by, {
    type: 'directory',
    mode,
    linksCount: 2,
    ...(isImplicit && { isImplicit }),
  })
  if (!access || reply.type !== 'entry') return reply
  const { group: _group, members: _members, defaults: _defaults, ...inode } = state.tree.inode(reply.entry.inode)
  state.tree.setInode(reply.entry.inode, { ...inode, ...access })
  return entryReply(state, reply.entry.inode)
}

/** Leaves out a group that the member cannot assign. Its members then count as others, and must not gain by that. */
function accessLike(state: CatalogState, like: DirectoryModel, mode: number, by: number): Access {
  const { tree, peers } = state
  const { volume, group, members = {}, defaults } = like
  const inGroup = group && volume === volumeNameOf(state.requireVolume().id) ? tree.membersOf(group) : []
  const keepsGroup = inGroup.includes(by) || (inGroup.length > 0 && tree.ownsVolume(by))
  const lost = group && !keepsGroup ? 7 & ~(groupRights({ mode, members }) & (mode >> 3)) : 0
  return {
    mode: mode & ~lost,
    ...(keepsGroup && group && { group }),
    ...(like.members && { members: peers.numbered(members) }),
    ...(defaults && { defaults: { ...defaults, members: peers.numbered(defaults.members) } }),
  }
}

export function linkEntry(state: CatalogState, { from, to, atMs }: CommandOf<'link'>, by: number): CatalogReply {
  const source = state.tree.findExisting(from, by, { isLink: true })
  const { inode: number, path } = source
  const inode = state.tree.inode(number)
  if (inode.type === 'directory') throw posixError('EPERM', path, 'cannot create a hard link to a directory')
  const resolved = state.tree.find(to, by, { isLink: true })
  const name = state.tree.requireFree(resolved, by)
  state.access.requireMovable(source, resolved.directory, by)
  addLink(state, { directory: resolved.directory, name }, number, atMs)
  return entryReply(state, number)
}

export function addLink({ tree, changes }: CatalogState, entry: EntryName, number: number, atMs: number): void {
  const inode = tree.inode(number)
  tree.setInode(number, { ...inode, linksCount: inode.linksCount + 1 })
  tree.renew(number, atMs)
  tree.attach(entry.directory, entry.name, number, atMs)
  changes.record('create', entry, number, atMs)
}

/** Renames an entry atomically: a reader always sees exactly one of the two names. */
export function renameEntry(
  state: CatalogState,
  { from, to, atMs }: CommandOf<'rename'>,
  by: number,
  groupMs: number,
): CatalogReply {
  for (const place of [from, to]) state.tree.requireOwnName(place, by)
  const source = state.tree.findExisting(from, by, { isLink: true })
  const target = state.tree.find(to, by, { isLink: true })
  if (source.name === undefined) throw posixError('EINVAL', source.path, 'cannot rename "/", "." or ".."')
  if (target.name === undefined) throw posixError('EINVAL', target.path, 'cannot rename to "/", "." or ".."')
  // As in POSIX, renaming one hard link onto another of the same file does nothing.
  if (source.inode === target.inode) return entryReply(state, source.inode)
  const isDirectory = state.tree.inode(source.inode).type === 'directory'
  if (isDirectory && state.tree.isWithin(target.directory, source.inode))
    throw posixError('EINVAL', target.path, 'a directory cannot be moved into itself')
  state.tree.requireRemovable(source, by)
  state.tree.require('write', target.directory, by, target.path)
  state.access.requireMovable(source, target.directory, by)
  if (target.inode !== undefined) {
    const replaced = { ...target, inode: target.inode }
    requireRemovable(state, replaced, by, isDirectory)
    unlink(state, replaced, { atMs, groupMs }, 'overwritten', { successor: source.inode })
  }
  state.retention.setEnd(target, state.retention.endOf(source))
  state.retention.setEnd(source, undefined)
  state.changes.recordRename({ ...source, name: source.name }, { ...target, name: target.name }, source.inode, atMs)
  state.tree.detach(source.directory, source.name, atMs)
  state.tree.attach(target.directory, target.name, source.inode, atMs)
  state.tree.renew(source.inode, atMs)
  return entryReply(state, source.inode)
}

export function removeEntry(
  state: CatalogState,
  { place, isDirectory, remover, atMs }: CommandOf<'remove'>,
  by: number,
  groupMs: number,
): CatalogReply {
  state.tree.requireOwnName(place, by)
  const resolved = state.tree.findExisting(place, by, { isLink: true })
  if (resolved.name === undefined) throw posixError('EINVAL', resolved.path, 'cannot remove "/", "." or ".."')
  requireRemovable(state, resolved, by, isDirectory)
  unlink(state, resolved, { atMs, groupMs }, 'removed', remover === undefined ? {} : { remover })
  return { type: 'done' }
}

export function createInode(
  state: CatalogState,
  directory: number,
  name: string,
  made: Pick<Inode, 'type' | 'mode' | 'owner'> & Partial<Inode>,
  atMs: number,
  reserved?: number,
): number {
  const volume = state.requireVolume()
  const number = reserved ?? volume.nextInode
  if (reserved === undefined) state.rows.volume.set('', { ...volume, nextInode: number + 1 })
  const times = { modifiedMs: atMs, changedMs: atMs }
  const access = state.tree.inherit(directory, made)
  state.tree.setInode(number, { linksCount: 1, sizeBytes: 0, version: 0, ...times, ...made, ...access })
  state.tree.attach(directory, name, number, atMs)
  state.changes.record('create', { directory, name }, number, atMs)
  return number
}

/** Throws unless the member may remove the entry and its type matches `isDirectory`. */
export function requireRemovable(state: CatalogState, resolved: ExistingPath, by: number, isDirectory: boolean): void {
  state.tree.requireRemovable(resolved, by)
  const isOne = state.tree.inode(resolved.inode).type === 'directory'
  if (isOne !== isDirectory) throw posixError(isOne ? 'EISDIR' : 'ENOTDIR', resolved.path)
  if (isDirectory && !state.tree.isEmpty(resolved.inode)) throw posixError('ENOTEMPTY', resolved.path)
  state.retention.pins.requireNone(resolved.inode, state.atMs, resolved.path)
}

/** Removes a directory entry, and also the inode if this was its last link. An expired file skips the trash. */
export function unlink(
  state: CatalogState,
  resolved: ExistingPath,
  { atMs, groupMs }: Moment,
  reason: 'removed' | 'overwritten' | 'expired' = 'removed',
  cause: TrashCause = {},
): void {
  const { directory, name = '', inode: number } = resolved
  const isMapKept = reason !== 'expired' && state.trash.keep(number, reason, atMs, { directory, name }, cause)
  if (reason !== 'overwritten') state.changes.record('remove', { directory, name }, number, atMs)
  state.retention.setEnd(resolved, undefined)
  state.access.remove({ directory, name }, number, cause.successor)
  state.tree.detach(directory, name, atMs)
  const inode = state.tree.inode(number)
  if (inode.type !== 'directory' && inode.linksCount > 1) {
    state.tree.setInode(number, { ...inode, linksCount: inode.linksCount - 1, changedMs: atMs })
    return
  }
  deleteInode(state, number, groupMs, isMapKept)
}

export function deleteInode(state: CatalogState, number: number, groupMs: number, isMapKept = false): void {
  const inode = state.tree.inode(number)
  if (inode.map !== undefined && !isMapKept) state.maps.retire(inode.map, groupMs)
  state.retention.quota.use(-inode.sizeBytes)
  state.rows.inodes.delete(String(number))
}
