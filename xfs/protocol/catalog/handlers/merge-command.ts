import { shape, type ApplyContext, type PeerId } from '../../../../overlay/index.ts'
import { GROUP, type MemberRights } from '../access.ts'
import type { EntryAccess, MergeAction, MergeStep } from '../merge-messages.ts'
import type { CatalogQuery, CatalogReply } from '../messages.ts'
import { wantsDirectory } from '../path.ts'
import { posixError } from '../posix.ts'
import type { Inode } from '../rows.ts'
import { ROOT, type ResolvedPath } from '../tree.ts'
import { visiblePathOf } from '../visible-paths.ts'
import { requireChangeable, requireStaged, setContents } from './content-commands.ts'
import { requireReachable } from './inode-access.ts'
import { isSpecialKind } from './mount-commands.ts'
import type { CatalogState, CommandOf } from './state.ts'
import { createInode, linkEntry, renameEntry, requireRemovable, unlink } from './tree-commands.ts'

type ActionOf<Type extends MergeAction['type']> = Extract<MergeAction, { readonly type: Type }>

interface Step {
  readonly at: ResolvedPath
  readonly action: Exclude<MergeAction, ActionOf<'move' | 'link'>>
}

export function beginMerge(
  state: CatalogState,
  { by: owner }: CommandOf<'begin-merge'>,
  { peer: node, atMs }: Pick<ApplyContext, 'peer' | 'atMs'>,
): CatalogReply {
  const { id } = state.requireVolumeOwner(state.peers.find(owner) ?? -1)
  state.rebuilds.authorizeMerge(id, { node, owner, atMs })
  return { type: 'done' }
}

export function locateInode(
  state: CatalogState,
  query: Extract<CatalogQuery, { readonly type: 'locate' }>,
  peer: PeerId,
): CatalogReply {
  const { tree, peers } = state
  state.requireAllowed('fs.read', query.by, peer)
  if (query.inode === ROOT) return { type: 'location', exists: true, path: '/' }
  const by = peers.find(query.by) ?? -1
  const names = tree.namesOf(query.inode)
  const path = names.map((name) => visiblePathOf(tree, name, by, query.knownPath)).find(Boolean)
  return { type: 'location', exists: names.length > 0, ...(path && { path }) }
}

/** Applies the steps of a merge. It checks all of them before it changes anything. */
export function mergeEntries(
  state: CatalogState,
  command: CommandOf<'merge'>,
  by: number,
  index: number,
): CatalogReply {
  const { directory, changes, atMs } = command
  const [first] = changes
  if (first?.from && changes.length === 1) return moveEntry(state, command, first, by)
  // A branch may have filled a directory before it made it read-only.
  state.tree.withOwnerOverride(() => {
    const steps = changes.map((step): Step => {
      const { action, from, place } = step
      if (from || action.type === 'move' || action.type === 'link') throw posixError('EINVAL', place.path)
      return { at: findSeen(state, step, directory, by), action }
    })
    for (const step of steps) requirePossible(state, step, by)
    requirePossibleTogether(state, steps, by)
    for (const step of steps) applyStep(state, step, { by, atMs, version: state.nextSerial(index) })
  })
  return { type: 'done' }
}

function moveEntry(state: CatalogState, command: CommandOf<'merge'>, step: MergeStep, by: number): CatalogReply {
  const { tree, locks } = state
  const { from, place: to, action } = step
  if (!from || (action.type !== 'move' && action.type !== 'link')) throw posixError('EINVAL', to.path)
  tree.withOwnerOverride(() => {
    const at = findSeen(state, step, command.directory, by)
    requireReachable({ state, tree, by }, from)
    const source = tree.findExisting(from, by, { isLink: true })
    if (source.inode !== action.inode) throw posixError('ESTALE', source.path)
    if (at.inode !== undefined && !locks.held(at.inode, state.atMs).next().done) throw posixError('EAGAIN', at.path)
    const fields = { by: command.by, atMs: command.atMs, from, to }
    if (action.type === 'link') linkEntry(state, { type: 'link', ...fields }, by)
    else renameEntry(state, { type: 'rename', ...fields }, by, state.atMs)
  })
  return { type: 'done' }
}

function findSeen({ tree }: CatalogState, { place, seen }: MergeStep, directory: number, by: number): ResolvedPath {
  if (place.path !== '/' && wantsDirectory(place.path)) throw posixError('EINVAL', place.path)
  const at = tree.find(place, by, { isLink: true })
  const now = at.inode === undefined ? undefined : tree.inode(at.inode)
  const isAsSeen = at.inode === seen?.inode && now?.version === seen?.version && now?.changedMs === seen?.changedMs
  if (at.directory !== directory || !isAsSeen) throw posixError('ESTALE', at.path)
  return at
}

function requirePossible(state: CatalogState, { at, action }: Step, by: number): void {
  const { tree } = state
  const { inode, path } = at
  if (action.type === 'keep') return
  if (action.type === 'create') requireCreatable(state, at, action, by)
  else if (inode === undefined) throw posixError('ENOENT', path)
  if (inode === undefined) return
  const { type, group } = tree.inode(inode)
  if (action.type === 'create' || action.type === 'remove') {
    if (at.name === undefined) throw posixError('EINVAL', path)
    requireRemovable(state, { ...at, inode }, by, type === 'directory')
    return
  }
  // Everyone has write permission on a symbolic link.
  if (type === 'link' || (action.type === 'write' && type !== 'file')) throw posixError('EINVAL', path)
  tree.require('write', inode, by, path)
  if (action.type === 'write') requireChangeable(state, at, 0, by)
  if (!action.access) return
  tree.requireOwner(inode, by, path)
  requireAssignable(state, action.access, { group, path }, by)
}

function requireCreatable(state: CatalogState, at: ResolvedPath, action: ActionOf<'create'>, by: number): void {
  const { kind, target, sizeBytes, unix, access } = action
  const isValidKind = unix?.kind === undefined || (kind === 'file' && isSpecialKind(unix.kind))
  if (!isValidKind || (kind === 'link') !== Boolean(target) || (kind !== 'file' && sizeBytes > 0))
    throw posixError('EINVAL', at.path)
  state.tree.require('write', at.directory, by, at.path)
  requireAssignable(state, access, { group: state.tree.inode(at.directory).group, path: at.path }, by)
}

/** Applies the rules of `set` for owners and groups. `given.group` is the one that the entry would have anyway. */
function requireAssignable(
  state: CatalogState,
  { owner, group, members = {}, defaults }: EntryAccess,
  given: { readonly group: string | undefined; readonly path: string },
  by: number,
): void {
  for (const member of Object.keys({ ...members, ...defaults?.members }))
    if (member !== GROUP) shape.peerId(member, 'an ACL entry')
  if (state.tree.ownsVolume(by)) return
  if (state.peers.find(owner) !== by) throw posixError('EPERM', given.path)
  if (group && group !== given.group && !state.groups.membersOf(group).includes(by))
    throw posixError('EPERM', given.path, `you are not a member of group ${group}`)
}

function requirePossibleTogether(state: CatalogState, steps: readonly Step[], by: number): void {
  const isReplacing = steps.some(({ action }) => action.type !== 'keep' && action.type !== 'set')
  const [names, maps] = [new Set<string | undefined>(), new Set<number>()]
  let moreBytes = 0
  for (const { at, action } of steps) {
    const { inode, path, name } = at
    if (names.has(name) || (name === undefined && steps.length > 1)) throw posixError('EINVAL', path)
    names.add(name)
    if (isReplacing && inode !== undefined && !state.locks.held(inode, state.atMs).next().done)
      throw posixError('EAGAIN', path)
    if (action.type === 'keep' || action.type === 'set') continue
    const before = inode === undefined ? undefined : state.tree.inode(inode)
    if (action.type === 'write' || before?.linksCount === 1) moreBytes -= before?.sizeBytes ?? 0
    if (action.type === 'remove') continue
    const { map, sizeBytes } = action
    if (map !== undefined) requireStaged(state, map, by)
    const isValid =
      map === undefined ? sizeBytes === 0 : sizeBytes > 0 && !maps.has(map) && state.maps.fits(map, sizeBytes)
    if (!isValid) throw posixError('EINVAL', path, `the chunks do not match a size of ${sizeBytes} bytes`)
    if (map !== undefined) maps.add(map)
    moreBytes += sizeBytes
  }
  state.retention.quota.require(moreBytes, { by, atMs: state.atMs, path: steps[0]?.at.path ?? '' })
}

function applyStep(
  state: CatalogState,
  { at, action }: Step,
  { by, atMs, version }: { readonly by: number; readonly atMs: number; readonly version: number },
): void {
  if (action.type === 'keep') return
  const moment = { atMs, groupMs: state.atMs }
  if (at.inode !== undefined && (action.type === 'remove' || action.type === 'create'))
    unlink(state, { ...at, inode: at.inode }, moment)
  if (action.type === 'remove') return
  const number = action.type === 'create' ? create(state, at, action, atMs) : at.inode!
  if (action.type !== 'set' && state.tree.inode(number).type === 'file') {
    const { map, sizeBytes, note } = action
    if (map !== undefined) state.maps.finish(map, [], sizeBytes)
    const name = { directory: at.directory, name: at.name! }
    setContents(state, number, { map, sizeBytes, version, ...(note && { note }) }, { by, ...moment }, name)
  }
  const { access, attributes, modifiedMs } = action
  state.tree.setInode(number, {
    ...withAccess(state, state.tree.inode(number), access),
    changedMs: atMs,
    ...(attributes && { attributes }),
    ...(modifiedMs !== undefined && { modifiedMs }),
  })
  if (action.type === 'set') state.changes.recordInode('metadata', number, atMs)
}

function create(state: CatalogState, at: ResolvedPath, action: ActionOf<'create'>, atMs: number): number {
  const { kind: type, access, target, unix } = action
  const made = {
    type,
    mode: access.mode,
    owner: state.peers.numberOf(access.owner),
    ...(type === 'directory' && { linksCount: 2 }),
    ...(target && { target }),
    ...(unix && { unix }),
  }
  return createInode(state, at.directory, at.name!, made, atMs)
}

/** Gives an inode exactly this access, whatever it has inherited. */
function withAccess(state: CatalogState, inode: Inode, access: EntryAccess | undefined): Inode {
  if (!access) return inode
  const numbered = (rights: MemberRights): MemberRights =>
    Object.fromEntries(Object.entries(rights).map(([id, bits]) => [id === GROUP ? id : state.peers.numberOf(id), bits]))
  const { group: _group, members: _members, defaults: _defaults, ...rest } = inode
  const { mode, owner, group, members, defaults } = access
  return {
    ...rest,
    mode,
    owner: state.peers.numberOf(owner),
    ...(group && { group }),
    ...(members && { members: numbered(members) }),
    ...(defaults && inode.type === 'directory' && { defaults: { ...defaults, members: numbered(defaults.members) } }),
  }
}
