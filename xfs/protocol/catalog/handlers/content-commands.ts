import { RoostError, type ApplyContext } from '../../../../overlay/index.ts'
import { requireAttested } from '../attested.ts'
import type { EntryName } from '../entry-names.ts'
import type { Attested, CatalogReply, Place } from '../messages.ts'
import { wantsDirectory } from '../path.ts'
import { posixError } from '../posix.ts'
import type { Extent, Inode } from '../rows.ts'
import type { ResolvedPath } from '../tree.ts'
import { createInode } from './tree-commands.ts'
import { lockHolderOf } from './lock-commands.ts'
import { entryReply } from './replies.ts'
import type { CatalogState, CommandOf, Moment } from './state.ts'

/** Commands that change the contents of files. */

type Bytes = Pick<Inode, 'sizeBytes' | 'version' | 'note'> & {
  readonly map: number | undefined
  readonly modifiedMs?: number
  /** Set for a partial write or a truncation, which programs that have the file open should see. */
  readonly isInPlace?: true
  /** Whether some of the old contents remain, in which case they do not go to the trash. */
  readonly isPartial?: boolean
}

export function writeFile(
  state: CatalogState,
  { place, mode, sizeBytes, map, ifVersion, modifiedMs, atMs, ...attested }: CommandOf<'write'>,
  by: number,
  { index, atMs: groupMs }: Pick<ApplyContext, 'index' | 'atMs'>,
): CatalogReply {
  if (map !== undefined) requireStaged(state, map, by)
  const target = requireReplaceable(state, { place, sizeBytes, ifVersion }, by)
  const written = map ?? index
  if (!state.maps.finish(written, verifyExtents(state, attested), sizeBytes))
    throw posixError('EINVAL', place.path, `the number of chunks does not match a size of ${sizeBytes} bytes`)
  const bytes = { sizeBytes, map: sizeBytes === 0 ? undefined : written, version: index }
  if (target.inode !== undefined) state.access.overwrite(target.inode, mode, by)
  return commitContents(
    state,
    target,
    { ...bytes, ...(modifiedMs !== undefined && { modifiedMs }) },
    { mode, by, atMs, groupMs },
  )
}

export function stageExtents(
  state: CatalogState,
  { map, ...attested }: CommandOf<'stage'>,
  by: number,
  { index, atMs }: Pick<ApplyContext, 'index' | 'atMs'>,
): CatalogReply {
  if (map !== undefined) requireStaged(state, map, by)
  const staged = map ?? index
  state.maps.stage(staged, verifyExtents(state, attested), { by, atMs })
  return { type: 'staged', map: staged }
}

export function amendFile(
  state: CatalogState,
  { place, mode, keptBytes, sizeBytes, map: draft, pieces, ifVersion, handle, atMs, ...located }: CommandOf<'amend'>,
  by: number,
  { index, atMs: groupMs, peer }: ApplyContext,
): CatalogReply {
  const { inode: number, path } = state.tree.find(place, by)
  if (number === undefined && mode === undefined) throw posixError('ENOENT', path)
  const before = number === undefined ? undefined : state.tree.inode(number)
  if (before?.type !== 'directory' && (before?.version ?? 0) !== ifVersion) throw posixError('ESTALE', path)
  const target = requireWritable(state, place, by, sizeBytes)
  if (keptBytes > 0) state.maps.requireUnfreed(before?.map, path)
  if (handle !== undefined) state.locks.require(lockHolderOf(state, { inode: number ?? 0, handle }, by, peer), groupMs)
  if (draft !== undefined) requireStaged(state, draft, by)
  const last = { pieces, extents: verifyIndexedExtents(state, pieces, located) }
  state.changedMaps.make(index, { from: before?.map, keptBytes, draft, last, sizeBytes }, groupMs)
  return commitContents(
    state,
    target,
    { sizeBytes, map: index, version: index, isInPlace: true, isPartial: keptBytes > 0 },
    { mode: mode ?? 0, by, atMs, groupMs },
  )
}

export function addToDraft(
  state: CatalogState,
  { map, pieces, ...located }: CommandOf<'draft'>,
  by: number,
  { index, atMs }: Pick<ApplyContext, 'index' | 'atMs'>,
): CatalogReply {
  if (map !== undefined) requireStaged(state, map, by)
  state.changedMaps.draft(map ?? index, { pieces, extents: verifyIndexedExtents(state, pieces, located) }, { by, atMs })
  return { type: 'staged', map: map ?? index }
}

export function copyFile(
  state: CatalogState,
  { from, to, atMs }: CommandOf<'copy'>,
  by: number,
  { index, atMs: groupMs }: Pick<ApplyContext, 'index' | 'atMs'>,
): CatalogReply {
  const { tree, place } = state.selectTree(from)
  const source = tree.findExisting(place, by)
  const { type, map, sizeBytes, mode, note } = tree.inode(source.inode)
  if (type === 'directory') throw posixError('EISDIR', source.path)
  tree.require('read', source.inode, by, source.path)
  state.maps.requireUnfreed(map, source.path)
  const target = requireWritable(state, to, by, sizeBytes)
  if (tree === state.tree && target.inode === source.inode)
    throw posixError('EINVAL', source.path, 'source and destination are the same file')
  if (map !== undefined) state.maps.copy(map, index)
  // S3's ETag and metadata describe the contents.
  const bytes = { sizeBytes, map: map && index, version: index, ...(note && { note }) }
  const { directory, name = '' } = target
  if (target.inode !== undefined) state.access.overwrite(target.inode, mode, by)
  const inode =
    target.inode ?? createInode(state, directory, name, { type: 'file', mode: mode & 0o777, owner: by }, atMs)
  if (target.inode === undefined) state.access.restore({ directory, inode }, source, tree)
  return commitContents(state, { ...target, inode }, bytes, { mode, by, atMs, groupMs })
}

export function truncateFile(
  state: CatalogState,
  number: number,
  sizeBytes: number,
  { path, by, atMs, groupMs, index }: Moment & { readonly path: string; readonly by: number; readonly index: number },
): void {
  const { type, map } = state.tree.inode(number)
  if (type === 'directory') throw posixError('EISDIR', path)
  requireChangeable(state, { inode: number, path }, sizeBytes, by)
  if (sizeBytes > 0) state.maps.requireUnfreed(map, path)
  // Truncate a copy of the map, so that open readers can finish reading the old version.
  if (map !== undefined) {
    state.maps.copy(map, index)
    state.maps.cut(index, sizeBytes)
  }
  setContents(
    state,
    number,
    { sizeBytes, map: map && index, version: index, isInPlace: true, isPartial: sizeBytes > 0 },
    { by, atMs, groupMs },
  )
}

/**
 * Resolves the target of a whole-file write. Throws unless it is writable and has the version `ifVersion`, if given.
 */
export function requireReplaceable(
  state: CatalogState,
  {
    place,
    sizeBytes,
    ifVersion,
  }: { readonly place: Place; readonly sizeBytes: number; readonly ifVersion?: number | undefined },
  by: number,
): ResolvedPath {
  const target = requireWritable(state, place, by, sizeBytes)
  const version = target.inode === undefined ? 0 : state.tree.inode(target.inode).version
  if (ifVersion === undefined || ifVersion === version) return target
  throw posixError(ifVersion === 0 ? 'EEXIST' : 'ESTALE', place.path)
}

/** Resolves an existing file or a free name. Throws unless the member may write a file of this size there. */
function requireWritable(state: CatalogState, place: Place, by: number, sizeBytes: number): ResolvedPath {
  const resolved = state.tree.find(place, by)
  const inode = resolved.inode === undefined ? undefined : state.tree.inode(resolved.inode)
  if (inode?.type === 'directory' || wantsDirectory(resolved.path)) throw posixError('EISDIR', resolved.path)
  if (resolved.inode === undefined) state.tree.requireFree(resolved, by)
  else state.tree.require('write', resolved.inode, by, resolved.path)
  requireChangeable(state, resolved, sizeBytes, by)
  return resolved
}

/** Throws if a pin, a sealed volume or the quota prevents giving a new or existing file contents of this size. */
export function requireChangeable(
  state: CatalogState,
  { inode, path }: Pick<ResolvedPath, 'inode' | 'path'>,
  sizeBytes: number,
  by: number,
): void {
  const { pins, quota } = state.retention
  if (inode !== undefined) pins.requireNone(inode, state.atMs, path)
  const hadBytes = inode === undefined ? 0 : state.tree.inode(inode).sizeBytes
  if (hadBytes > 0 && state.requireVolume().consistency === 'sealed')
    throw new RoostError('EROFS', `${path}: files in a sealed volume cannot be modified`, {
      hint: 'write it under another name, or remove it first',
    })
  quota.require(sizeBytes - hadBytes, { by, atMs: state.atMs, path })
}

export function requireStaged(state: CatalogState, map: number, by: number): void {
  if (!state.maps.isStaged(map, by))
    throw posixError('ESTALE', `upload ${map}`, 'the upload has expired or was aborted')
}

/** Replaces the contents of a file, creating the file if necessary. */
function commitContents(
  state: CatalogState,
  { inode, directory, name }: ResolvedPath,
  bytes: Bytes,
  { mode, by, atMs, groupMs }: Moment & { readonly mode: number; readonly by: number },
): CatalogReply {
  const number = inode ?? createInode(state, directory, name!, { type: 'file', mode, owner: by }, atMs)
  setContents(state, number, bytes, { by, atMs, groupMs }, name === undefined ? undefined : { directory, name })
  return entryReply(state, number)
}

export function setContents(
  state: CatalogState,
  number: number,
  { map, isInPlace, isPartial, ...bytes }: Bytes,
  { by, atMs, groupMs }: Moment & { readonly by: number },
  name?: EntryName,
): void {
  const { map: before, note: _note, contentsMs: _contentsMs, ...inode } = state.tree.inode(number)
  const isMapKept = !isPartial && inode.sizeBytes > 0 && state.trash.keep(number, 'overwritten', atMs, name)
  if (before !== undefined && !isMapKept) state.maps.retire(before, groupMs)
  state.changes.recordInode('write', number, atMs)
  state.retention.quota.use(bytes.sizeBytes - inode.sizeBytes, by)
  const times = { modifiedMs: atMs, changedMs: atMs }
  const isReplaced = !isInPlace && inode.version > 0
  state.tree.setInode(number, {
    ...inode,
    ...times,
    ...bytes,
    ...(map !== undefined && { map }),
    ...(isReplaced && { generation: bytes.version }),
  })
}

export function verifyIndexedExtents(
  state: CatalogState,
  pieces: readonly number[],
  attested: Attested,
): readonly Extent[] {
  const { extents } = attested
  if (pieces.length === extents.length) return verifyExtents(state, attested)
  throw new RoostError('USAGE', `got ${extents.length} chunks but ${pieces.length} chunk indexes`)
}

/** Verifies a writer's extents and converts their store references to the catalog's peer numbers. */
export function verifyExtents(state: CatalogState, attested: Attested): readonly Extent[] {
  requireAttested(attested, state.requireVolume(), state.host.runtime.crypto)
  const { stores, extents } = attested
  const numbers = stores.map((store) => state.peers.numberOf(store))
  return extents.map((extent) => ({ ...extent, stores: extent.stores.map((at) => numbers[at]!) }))
}
