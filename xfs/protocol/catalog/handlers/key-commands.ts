import type { ApplyContext, PeerId } from '../../../../overlay/index.ts'
import { inherited, STICKY } from '../access.ts'
import { isKeyPath } from '../bucket/index.ts'
import type { CatalogReply } from '../messages.ts'
import { wantsDirectory } from '../path.ts'
import { posixError } from '../posix.ts'
import type { Inode } from '../rows.ts'
import { ROOT, type ExistingPath, type Tree } from '../tree.ts'
import { setContents } from './content-commands.ts'
import { ifFound, requireKeyWritable, requireNoDirectoryLink, requireVersion } from './key-paths.ts'
import { dropMultipart, finishData, joinParts, requireMultipart } from './multipart-commands.ts'
import { entryReply } from './replies.ts'
import type { CatalogState, CommandOf, Moment } from './state.ts'
import { createInode, removeEntry, unlink } from './tree-commands.ts'

/**
 * Commands that write and delete S3 keys. S3 has no directories, so a put creates the missing ones and marks them as
 * implicit, and a delete removes implicit directories that it leaves empty.
 */

const FILE = { type: 'file', mode: 0o644 } as const
const DIRECTORY = { type: 'directory', mode: 0o755, linksCount: 2 } as const

export function putKey(
  state: CatalogState,
  command: CommandOf<'put-key'>,
  by: number,
  { index, atMs: groupMs }: Pick<ApplyContext, 'index' | 'atMs'>,
): CatalogReply {
  const { key, sizeBytes, source, upload, atMs } = command
  const isDirectory = wantsDirectory(key)
  if (isDirectory && sizeBytes > 0) throw posixError('EINVAL', key, 'a key that ends with "/" must be empty')
  if (source.type === 'copy' && source.key === key) {
    const { inode, path } = state.tree.findExisting({ path: `/${key}` }, by)
    for (const version of [source.version, command.ifVersion]) requireVersion(state.tree, { path }, version, by)
    state.tree.require('write', inode, by, path)
    state.changes.recordInode('metadata', inode, atMs)
    return annotate(state, inode, command)
  }
  // The parts already count against the quota.
  const multipart = upload === undefined ? undefined : requireMultipart(state, { key, upload }, by)
  const target = requireKeyWritable(state, { ...command, sizeBytes: sizeBytes - (multipart?.sizeBytes ?? 0) }, by)
  const original = source.type === 'copy' ? findOriginal(state, source.key, by) : undefined
  const map = buildMap(state, command, by, index)
  const mode = command.mode ?? multipart?.mode

  // Nothing can fail from here on.
  if (upload !== undefined) dropMultipart(state, upload)
  let { directory, inode } = target
  const isUnnoticeable = inode !== undefined && looksUnchanged(state.tree.inode(inode), command)
  const replaced = inode !== undefined && target.isShared ? state.tree.inode(inode) : undefined
  if (inode !== undefined && target.isShared) {
    unlink(state, { ...target, inode }, { atMs, groupMs }, 'overwritten')
    inode = undefined
  }
  for (const name of target.missing)
    directory = createInode(state, directory, name, { ...DIRECTORY, owner: by, isImplicit: true }, atMs)
  if (isDirectory && inode !== undefined) state.changes.recordInode('metadata', inode, atMs)
  const made = isDirectory ? DIRECTORY : { ...FILE, mode: mode ?? FILE.mode }
  inode ??= createInode(state, directory, target.name, { ...made, owner: by }, atMs)
  if (replaced?.type === 'file') keepAccess(state.tree, inode, replaced)
  if (target.inode === undefined && original) state.access.restore({ directory, inode }, original.found, original.tree)
  else if (!isDirectory && target.inode !== undefined && mode !== undefined) state.access.overwrite(inode, mode, by)
  if (!isDirectory)
    setContents(
      state,
      inode,
      { sizeBytes, map: sizeBytes > 0 ? map : undefined, version: index },
      { by, atMs, groupMs },
    )
  return annotate(state, inode, isUnnoticeable ? { ...command, modifiedMs: atMs } : command)
}

/**
 * Reports whether other contents would get a file's size and time, so that `sync` and rsync would skip them. That
 * happens if a client edits an object and sends its metadata back.
 */
function looksUnchanged(old: Inode, { sizeBytes, modifiedMs, note }: CommandOf<'put-key'>): boolean {
  return sizeBytes > 0 && old.sizeBytes === sizeBytes && old.modifiedMs === modifiedMs && old.note?.tag !== note.tag
}

/** Refuses to delete through a link. Only the leader checks this, because logs of 0.3 and earlier have such commands. */
export function admitDeleteKey(state: CatalogState, { key, by }: CommandOf<'delete-key'>, peer?: PeerId): void {
  try {
    requireNoDirectoryLink(state, key, state.peers.find(by) ?? -1)
  } catch (thrown) {
    // The refusal would tell the sender which paths exist.
    if (peer !== undefined) state.authorizations.require(peer, by, state.atMs)
    throw thrown
  }
}

export function deleteKey(state: CatalogState, command: CommandOf<'delete-key'>, by: number): CatalogReply {
  const { tree } = state
  const { key, ifVersion } = command
  const place = { path: `/${key}` }
  requireVersion(tree, place, ifVersion, by)
  const found = isKeyPath(key) ? ifFound(() => tree.findExisting(place, by, { isLink: true })) : undefined
  if (!found) return { type: 'done' }
  const { note, ...inode } = tree.inode(found.inode)
  const isDirectory = inode.type === 'directory'
  if (isDirectory !== wantsDirectory(key)) return { type: 'done' }
  if (!isDirectory || tree.isEmpty(found.inode)) {
    removeEntry(state, { type: 'remove', by: command.by, atMs: command.atMs, place, isDirectory }, by, state.atMs)
    prune(state, key, found.directory, by, { atMs: command.atMs, groupMs: state.atMs })
  } else if (note) {
    tree.requireRemovable(found, by)
    tree.setInode(found.inode, { ...inode, isImplicit: true })
  }
  return { type: 'done' }
}

/** Gives a file the permissions of the hard link that it replaces, as if that had been overwritten. */
function keepAccess(tree: Tree, number: number, { owner, mode, group, members }: Inode): void {
  const { group: _group, members: _members, ...inode } = tree.inode(number)
  tree.setInode(number, { ...inode, owner, mode, ...(group && { group }), ...(members && { members }) })
}

function findOriginal(state: CatalogState, key: string, by: number): { tree: Tree; found: ExistingPath } {
  const { tree, place } = state.selectTree({ path: `/${key}` })
  const found = tree.findExisting(place, by)
  tree.require('read', found.inode, by, found.path)
  return { tree, found }
}

/** Builds the map of the new contents and returns its number. */
function buildMap(
  state: CatalogState,
  { key, sizeBytes, source, upload = 0 }: CommandOf<'put-key'>,
  by: number,
  index: number,
): number | undefined {
  if (source.type === 'data') return finishData(state, source, { key, sizeBytes, by, index })
  if (source.type === 'parts') return joinParts(state, { ...source, upload }, { key, sizeBytes, by, index })
  const { tree, found } = findOriginal(state, source.key, by)
  const { inode, path } = found
  const original = tree.inode(inode)
  if (original.version !== source.version || original.sizeBytes !== sizeBytes) throw posixError('ESTALE', path)
  if (original.map === undefined || sizeBytes === 0) return undefined
  state.maps.requireUnfreed(original.map, path)
  state.maps.copy(original.map, index)
  return index
}

function annotate(state: CatalogState, number: number, command: CommandOf<'put-key'>): CatalogReply {
  const { note, atMs, modifiedMs = atMs } = command
  const { isImplicit: _isImplicit, ...inode } = state.tree.inode(number)
  state.tree.setInode(number, { ...inode, note, modifiedMs, changedMs: atMs })
  // As in S3, copying an object onto itself counts as a write. A directory's marker does not date the keys below it.
  if (inode.type !== 'directory') state.tree.renew(number, atMs)
  return entryReply(state, number)
}

/** Removes the implicit directories above a deleted key, starting at the one that contained it. */
function prune(state: CatalogState, key: string, first: number, by: number, moment: Moment): void {
  const { tree } = state
  let inode = first
  for (const name of key.replace(/\/$/, '').split('/').reverse().slice(1)) {
    const { parent: directory = ROOT, owner } = tree.inode(inode)
    const mayRemove =
      tree.may('write', directory, by) &&
      ((tree.inode(directory).mode & STICKY) === 0 || owner === by || tree.ownsVolume(by))
    if (tree.entry(directory, name) !== inode || !mayRemove || !isDisposable(tree, inode, directory)) return
    unlink(state, { directory, name, inode, path: name }, moment)
    inode = directory
  }
}

/** Reports whether a directory is implicit and empty, and has no permissions or attributes of its own to lose. */
function isDisposable(tree: Tree, number: number, parent: number): boolean {
  const inode = tree.inode(number)
  if (!inode.isImplicit || inode.attributes || !tree.isEmpty(number)) return false
  const [actual, usual] = [inode, inherited(tree.inode(parent), DIRECTORY)].map(({ mode, group, members, defaults }) =>
    JSON.stringify([mode, group, members, defaults?.mode, defaults?.members]),
  )
  return actual === usual
}
