import { RoostError, type ApplyContext } from '../../../../overlay/index.ts'
import { requireAttested } from '../attested.ts'
import { receiptsIn } from '../fence.ts'
import type { CatalogReply, Place } from '../messages.ts'
import { deadlineOf, FILE_TYPE, type Metadata, type MountChange } from '../mount-messages.ts'
import { allowanceKeyOf, type MountSession } from '../mount-sessions.ts'
import { posixError } from '../posix.ts'
import { ROOT } from '../tree.ts'
import { addToDraft, amendFile, verifyIndexedExtents } from './content-commands.ts'
import {
  delegate,
  mountKeyOf,
  placesOf,
  recallDelegations,
  renewDelegation,
  requireUndelegated,
  undelegate,
} from './delegations.ts'
import { requireReachable } from './inode-access.ts'
import { acquireLock, lockHolderOf } from './lock-commands.ts'
import { setAttributes } from './metadata-commands.ts'
import { leaseReads, renewAllowance, requireTurn, takeSpace } from './mount-leases.ts'
import { requireMountedVolume, statOf } from './mount-queries.ts'
import type { CatalogState, CommandOf } from './state.ts'
import { createInode, deleteInode, linkEntry, removeEntry, renameEntry } from './tree-commands.ts'
import { reportWriting } from './writers.ts'

/** Applies the changes that programs make through a mount. */

/** How long the catalog remembers a silent mount, and keeps the deleted files that it had open. */
const SESSION_MS = 24 * 3_600_000
const SESSIONS_COUNT_MAX = 10_000
const EXPIRED_COUNT_MAX = 8

/** FIFOs, character and block devices, and sockets. Other clients see them as empty files. */
const SPECIAL_TYPES: readonly number[] = [0o010000, 0o020000, 0o060000, 0o140000]

const EXCLUSIVE_CHANGES: ReadonlySet<MountChange['type']> = new Set(['lock', 'renew-locks', 'delegate', 'lease-reads'])

type ChangeOf<Type extends MountChange['type']> = Extract<MountChange, { readonly type: Type }>

interface Origin {
  readonly mount: string
  /** The key of the mount's allowance. */
  readonly allowance: string
  readonly by: number
  readonly sender: Pick<CommandOf<'mount-batch'>, 'by' | 'atMs'>
  readonly context: ApplyContext
}

const VERIFIED = { isVerified: true } as const

/** Verifies the stores' signatures on the leader alone, because they cost more than the rest of a small file's commit. */
export function admitMountBatch(state: CatalogState, { volume, changes }: CommandOf<'mount-batch'>): void {
  requireMountedVolume(state, volume)
  for (const receipts of receiptsIn(changes))
    if ('extents' in receipts) requireAttested(receipts, state.requireVolume(), state.host.runtime.crypto)
}

/** Applies a batch unless it is a repeat. `audited` wraps each change. */
export function applyMountBatch(
  state: CatalogState,
  batch: CommandOf<'mount-batch'>,
  context: ApplyContext,
  audited: (change: MountChange, apply: () => number) => number,
): CatalogReply {
  const { sessions, expiries } = state.rows.mounts
  const [mount, allowance] = [mountKeyOf(batch, context.peer), allowanceKeyOf(batch)]
  const by = state.peers.numberOf(batch.by)
  expireMounts(state)
  let session = sessions.get(mount)
  if (!session && sessions.size >= SESSIONS_COUNT_MAX)
    throw new RoostError('BUSY', `a volume can have at most ${SESSIONS_COUNT_MAX} mounts`)
  if (session && batch.sequence < session.sequence) throw new RoostError('CONFLICT', 'the mount has sent a later batch')
  if (session?.sequence !== batch.sequence) {
    const origin: Origin = { mount, allowance, by, sender: { by: batch.by, atMs: batch.atMs }, context }
    const outcomes = state.tree.withOwnerOverride(() =>
      batch.changes.map((change) => outcomeOf(state, () => audited(change, () => applyChange(state, change, origin)))),
    )
    session = { sequence: batch.sequence, outcomes, touched: touchedBy(state, batch.changes, outcomes) }
    sessions.set(mount, session)
  }
  expiries.set(mount, state.atMs + SESSION_MS)
  if (batch.changes.some(({ type }) => type === 'unmount')) endSession(state, mount)
  const allowanceBytes = renewAllowance(state, allowance)
  return {
    type: 'mount-outcomes',
    serial: state.requireVolume().serial ?? 0,
    outcomes: session.outcomes,
    stats: session.touched
      .filter((inode) => state.tree.has(inode))
      .map((inode) => statOf({ state, tree: state.tree, by }, inode)),
    isDelegated: renewDelegation(state, mount),
    ...(allowanceBytes > 0 && { allowanceBytes }),
  }
}

export function isSpecialKind(kind: number): boolean {
  return SPECIAL_TYPES.includes(kind)
}

export function expireMounts(state: CatalogState): void {
  for (const mount of state.rows.mounts.expiries.takeEnded(state.atMs, EXPIRED_COUNT_MAX)) endSession(state, mount)
}

function outcomeOf(state: CatalogState, apply: () => number): number | string {
  try {
    return apply()
  } catch (thrown) {
    if (!(thrown instanceof RoostError)) throw thrown
    if (thrown.code === 'DIRECTORY_BUSY') recallDelegations(state)
    return thrown.code
  }
}

function touchedBy(state: CatalogState, changes: readonly MountChange[], outcomes: MountSession['outcomes']): number[] {
  const inodes = changes.flatMap((change, index) => {
    const [outcome, places] = [outcomes[index], placesOf(change)]
    if (typeof outcome !== 'number' || places.length === 0) return []
    const moved = change.type === 'rename' ? state.tree.entry(change.to.at ?? ROOT, change.to.path) : undefined
    return [change.type === 'amend' ? 0 : outcome, moved ?? 0, ...places.map(({ at = ROOT }) => at)]
  })
  return [...new Set(inodes)]
}

function applyChange(state: CatalogState, change: MountChange, origin: Origin): number {
  const { mount, allowance, by, sender, context } = origin
  const { quota } = state.retention
  if (state.host.isBranch && EXCLUSIVE_CHANGES.has(change.type)) throw posixError('ENOLCK', '', 'the volume is offline')
  requireUndelegated(state, change, mount)
  for (const place of placesOf(change)) requireReachable({ state, tree: state.tree, by }, place)
  if (sender.atMs > deadlineOf(change)) throw new RoostError('TIMEOUT', 'the chunks were stored too long ago')
  switch (change.type) {
    case 'create':
      return quota.withAllowance(allowance, () => createWithContents(state, change, origin))
    case 'rename':
    case 'remove':
      return removeName(state, change, origin)
    case 'delegate':
      return delegate(state, mount)
    case 'lease-reads':
      return Number(leaseReads(state, mount))
    case 'return-reads':
      state.rows.mounts.readLeases.delete(mount)
      break
    case 'draft': {
      const index = state.nextSerial(context.index)
      addToDraft(state, { ...sender, ...change, ...VERIFIED }, by, { ...context, index })
      return change.map ?? index
    }
    case 'amend':
      return quota.withAllowance(allowance, () => amend(state, change, origin))
    case 'take-space':
      takeSpace(state, allowance, change, by)
      break
    case 'return-space':
    case 'unmount':
      state.rows.mounts.allowances.delete(allowance)
      break
    case 'set': {
      const inode = requireSettable(state, change, by)
      setMetadata(state, inode, change.metadata, change.atMs)
      state.changes.recordInode('metadata', inode, change.atMs)
      break
    }
    case 'abandon':
      if (state.maps.isStaged(change.map, by)) state.maps.abandon(change.map, state.atMs)
      break
    case 'link':
      linkEntry(state, { ...sender, ...change }, by)
      break
    case 'set-attributes':
      setAttributes(state, { ...sender, ...change }, by)
      break
    case 'lock':
      acquireLock(state, { ...sender, ...change }, by, context)
      break
    case 'unlock':
      state.locks.unlock(lockHolderOf(state, change, by, context.peer), change)
      break
    case 'renew-locks':
      state.locks.renew(lockHolderOf(state, change, by, context.peer), state.atMs)
      break
    case 'writing':
      reportWriting(state, mount, by, change.inodes)
      break
    case 'drop':
      dropOrphan(state, mount, change.inode)
      break
    case 'undelegate':
      undelegate(state, mount, change.unusedFrom)
      break
    case 'renew':
  }
  return 0
}

function amend(state: CatalogState, change: ChangeOf<'amend'>, { mount, by, sender, context }: Origin): number {
  const [inode, index] = [requireSettable(state, change, by), state.nextSerial(context.index)]
  // Everyone has write permission on a symbolic link.
  if (state.tree.inode(inode).type === 'link') throw posixError('EINVAL', change.place.path)
  if (change.isAppend) requireTurn(state, mount, inode, change)
  amendFile(state, { ...sender, ...change, ...VERIFIED }, by, { ...context, index })
  setMetadata(state, inode, change.metadata, change.atMs)
  return index
}

function createWithContents(state: CatalogState, { contents, ...change }: ChangeOf<'create'>, origin: Origin): number {
  if (!contents) return create(state, change, origin)
  const { mode, place, atMs } = change
  if ((mode & FILE_TYPE.mask) !== FILE_TYPE.file) throw posixError('EINVAL', place.path)
  // Check in advance all that could fail once the file exists.
  verifyIndexedExtents(state, contents.pieces, { ...contents, ...VERIFIED })
  state.retention.quota.require(contents.sizeBytes, { by: origin.by, atMs: state.atMs, path: place.path })
  const inode = create(state, change, origin)
  const ifVersion = state.tree.inode(inode).version
  amend(state, { type: 'amend', place: { at: inode, path: '' }, atMs, keptBytes: 0, ifVersion, ...contents }, origin)
  return inode
}

function create(
  state: CatalogState,
  change: Omit<ChangeOf<'create'>, 'contents'>,
  { mount, by, context }: Origin,
): number {
  const { type: _type, place, atMs, mode, inode, target, ...ids } = change
  const resolved = state.tree.find(place, by, { isLink: true })
  const name = state.tree.requireFree(resolved, by)
  const kind = mode & FILE_TYPE.mask
  const type = kind === FILE_TYPE.directory ? 'directory' : kind === FILE_TYPE.link ? 'link' : 'file'
  const isSpecial = type === 'file' && kind !== FILE_TYPE.file
  if ((isSpecial && !isSpecialKind(kind)) || (type === 'link') !== Boolean(target))
    throw posixError('EINVAL', place.path)
  if (inode !== undefined) {
    const range = state.rows.mounts.reserved.get(mount)
    if (!range || inode < range.from || inode >= range.until)
      throw posixError('ESTALE', place.path, 'the inode number is not reserved')
    state.rows.mounts.reserved.set(mount, { ...range, from: inode + 1 })
  }
  const unix = { ...ids, ...(isSpecial && { kind }) }
  const made = {
    type,
    mode: mode & 0o7777,
    owner: by,
    ...(type === 'directory' && { linksCount: 2 }),
    ...(type === 'file' && { version: state.nextSerial(context.index) }),
    ...(target && { target }),
    ...(Object.keys(unix).length > 0 && { unix }),
  } as const
  return createInode(state, resolved.directory, name, made, atMs, inode)
}

/** Removes or replaces a name, and returns the inode that had it. */
function removeName(state: CatalogState, change: ChangeOf<'rename' | 'remove'>, { mount, by, sender }: Origin): number {
  const { tree } = state
  const { inode = 0, path } = tree.find(change.type === 'rename' ? change.to : change.place, by, { isLink: true })
  if (change.type === 'rename' && change.isExclusive && inode !== 0) throw posixError('EEXIST', path)
  const isKept = inode === change.keep && tree.has(inode) && tree.inode(inode).type === 'file'
  const addLinks = (count: number): void => {
    if (isKept) tree.setInode(inode, { ...tree.inode(inode), linksCount: tree.inode(inode).linksCount + count })
  }
  // An extra link keeps the inode from being deleted with its last name.
  addLinks(1)
  try {
    if (change.type === 'rename') renameEntry(state, { ...sender, ...change }, by, state.atMs)
    else removeEntry(state, { ...sender, ...change }, by, state.atMs)
  } finally {
    addLinks(-1)
  }
  if (isKept && tree.inode(inode).linksCount === 0) state.rows.mounts.orphans.set(`${mount}/${inode}`, inode)
  return inode
}

function requireSettable(
  { tree }: CatalogState,
  { place, metadata: { mode, uid, gid } }: { readonly place: Place; readonly metadata: Metadata },
  by: number,
): number {
  const { inode, path } = tree.findExisting(place, by)
  if ((mode ?? uid ?? gid) !== undefined) tree.requireOwner(inode, by, path)
  else tree.require('write', inode, by, path)
  return inode
}

function setMetadata(
  { tree }: CatalogState,
  number: number,
  { mode, modifiedMs, ...unix }: Metadata,
  atMs: number,
): void {
  const { former, ...inode } = tree.inode(number)
  tree.setInode(number, {
    ...inode,
    ...(mode === undefined && former && { former }),
    changedMs: atMs,
    mode: mode ?? inode.mode,
    modifiedMs: modifiedMs ?? inode.modifiedMs,
    ...(Object.keys(unix).length > 0 && { unix: { ...inode.unix, ...unix } }),
  })
}

function dropOrphan(state: CatalogState, mount: string, inode: number): void {
  if (!state.rows.mounts.orphans.delete(`${mount}/${inode}`)) return
  if (state.tree.has(inode) && state.tree.inode(inode).linksCount === 0) deleteInode(state, inode, state.atMs)
}

function endSession(state: CatalogState, mount: string): void {
  const { sessions, expiries, orphans, readLeases, writers } = state.rows.mounts
  for (;;) {
    const [key, inode = 0] = orphans.entriesFrom(`${mount}/`).next().value ?? []
    if (!key?.startsWith(`${mount}/`)) break
    dropOrphan(state, mount, inode)
  }
  undelegate(state, mount)
  readLeases.delete(mount)
  writers.delete(mount)
  sessions.delete(mount)
  expiries.set(mount, undefined)
}
