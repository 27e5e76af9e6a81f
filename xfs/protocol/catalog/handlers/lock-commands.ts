import type { ApplyContext, PeerId } from '../../../../overlay/index.ts'
import { LOCK_END } from '../lock-ranges.ts'
import type { LockHolder } from '../locks.ts'
import type { CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import { entryReply } from './replies.ts'
import type { CatalogState, CommandOf } from './state.ts'

/** Commands for byte-range locks. */

export function acquireLock(
  state: CatalogState,
  {
    place,
    handle,
    isExclusive,
    isMore,
    isOnDirectory,
    ...range
  }: CommandOf<'lock'> & { readonly isOnDirectory?: boolean | undefined },
  by: number,
  { atMs, peer }: Pick<ApplyContext, 'atMs' | 'peer'>,
): CatalogReply {
  const { inode, path } = state.tree.findExisting(place, by)
  if (state.tree.inode(inode).type === 'directory' && !isOnDirectory) throw posixError('EISDIR', path)
  state.tree.require(isExclusive ? 'write' : 'read', inode, by, path)
  const wanted = { ...rangeOf(range), isExclusive }
  if (wanted.from >= wanted.until) throw posixError('EINVAL', path, 'a lock must cover at least one byte')
  const holder = lockHolderOf(state, { inode, handle }, by, peer)
  if (isMore) state.locks.require(holder, atMs)
  state.locks.lock(holder, wanted, { atMs, path })
  return entryReply(state, inode)
}

export function lockHolderOf(
  state: CatalogState,
  { inode, handle }: Pick<LockHolder, 'inode' | 'handle'>,
  member: number,
  peer: PeerId,
): LockHolder {
  return { inode, handle, member, node: state.peers.numberOf(peer) }
}

export function rangeOf({ from, until = LOCK_END }: { readonly from: number; readonly until?: number | undefined }) {
  return { from, until }
}
