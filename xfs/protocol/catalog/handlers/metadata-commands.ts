import type { ApplyContext } from '../../../../overlay/index.ts'
import { ACCESS_COUNT_MAX, changedAccess, copiedMode } from '../access.ts'
import type { CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import { ATTRIBUTES_COUNT_MAX } from '../rows.ts'
import { truncateFile } from './content-commands.ts'
import { entryReply } from './replies.ts'
import type { CatalogState, CommandOf } from './state.ts'

/** Commands that change modes, owners, attributes and ACLs. */

export function setMetadata(
  state: CatalogState,
  { place, atMs, mode: given, copy, owner, group, modifiedMs, sizeBytes, attributes }: CommandOf<'set'>,
  by: number,
  { index, atMs: groupMs }: Pick<ApplyContext, 'index' | 'atMs'>,
): CatalogReply {
  const { inode: number, path } = state.tree.findExisting(place, by)
  const before = state.tree.inode(number)
  const wanted = copy && given !== undefined ? copiedMode(given, before, copy) : given
  const mode = copy && wanted === before.mode ? undefined : wanted
  if ((mode ?? owner ?? group) !== undefined) state.tree.requireOwner(number, by, path)
  if (group !== undefined && group !== (before.group ?? '')) state.access.requireShareable({ inode: number, path })
  if (group && !state.groups.membersOf(group).includes(by) && !state.tree.ownsVolume(by))
    throw posixError('EPERM', path, `you are not a member of group ${group}`)
  // Only the volume's owner may change ownership. Otherwise members could have their files attributed to others.
  if (owner !== undefined && !state.tree.ownsVolume(by)) throw posixError('EPERM', path)
  if (modifiedMs !== undefined || sizeBytes !== undefined || attributes) state.tree.require('write', number, by, path)
  if (sizeBytes !== undefined) truncateFile(state, number, sizeBytes, { path, by, atMs, groupMs, index })
  const { group: groupBefore, former, ...inode } = state.tree.inode(number)
  const groupAfter = group ?? groupBefore
  state.tree.setInode(number, {
    ...inode,
    changedMs: atMs,
    ...(groupAfter && { group: groupAfter }),
    ...(mode === undefined ? former && { former } : { mode }),
    ...(owner !== undefined && { owner: state.peers.numberOf(owner) }),
    ...(modifiedMs !== undefined && { modifiedMs }),
    ...(attributes && { attributes }),
  })
  state.changes.recordInode('metadata', number, atMs)
  return entryReply(state, number)
}

export function setAttributes(
  state: CatalogState,
  { place, atMs, given, gone }: CommandOf<'set-attributes'>,
  by: number,
): CatalogReply {
  const { inode: number, path } = state.tree.findExisting(place, by)
  state.tree.require('write', number, by, path)
  const { attributes: before = {}, ...inode } = state.tree.inode(number)
  const kept = Object.entries(before).filter(([name]) => !gone.includes(name))
  const attributes = { ...Object.fromEntries(kept), ...given }
  if (Object.keys(attributes).length > ATTRIBUTES_COUNT_MAX)
    throw posixError('EDQUOT', path, `an entry can have at most ${ATTRIBUTES_COUNT_MAX} attributes`)
  state.tree.setInode(number, { ...inode, changedMs: atMs, attributes })
  state.changes.recordInode('metadata', number, atMs)
  return entryReply(state, number)
}

export function setAccess(
  state: CatalogState,
  { place, changes, atMs }: CommandOf<'set-access'>,
  by: number,
): CatalogReply {
  const { inode: number, path } = state.tree.findExisting(place, by)
  state.tree.requireOwner(number, by, path)
  const { members: _members, defaults: _defaults, ...inode } = state.tree.inode(number)
  if (inode.type !== 'directory' && changes.some(({ isDefault }) => isDefault))
    throw posixError('ENOTDIR', path, 'only directories can have a default ACL')
  state.access.requireShareable({ inode: number, path })
  if (changes.some(({ of, member }) => (of === 'member') !== (member !== undefined)))
    throw posixError('EINVAL', path, 'a member entry needs a member id, and other ACL entries must not have one')
  const numbered = changes.map(({ member, ...change }) => ({
    ...change,
    ...(member !== undefined && { member: state.peers.numberOf(member) }),
  }))
  const access = changedAccess(state.tree.inode(number), numbered)
  for (const members of [access.members, access.defaults?.members ?? {}])
    if (Object.keys(members).length > ACCESS_COUNT_MAX)
      throw posixError('EDQUOT', path, `an ACL can name at most ${ACCESS_COUNT_MAX} members`)
  state.tree.setInode(number, { ...inode, ...access, changedMs: atMs })
  state.changes.recordInode('metadata', number, atMs)
  return entryReply(state, number)
}
