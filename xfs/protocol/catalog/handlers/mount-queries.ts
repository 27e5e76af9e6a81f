import { RoostError, type PeerId } from '../../../../overlay/index.ts'
import { pageOf } from '../listing.ts'
import { conflicting } from '../lock-ranges.ts'
import type { CatalogQuery, CatalogReply } from '../messages.ts'
import { FILE_TYPE, type Aspect, type MountPlace, type Stat } from '../mount-messages.ts'
import { utf8Bytes } from '../path.ts'
import { posixError } from '../posix.ts'
import { ROOT, type ExistingPath } from '../tree.ts'
import { requireReplaceable } from './content-commands.ts'
import { mountKeyOf, requireUndelegated } from './delegations.ts'
import { inodeKeyOf, requireReachable, type Viewer } from './inode-access.ts'
import { locateExtents } from './replies.ts'
import type { CatalogState } from './state.ts'

/** The largest file whose map comes with a listing. Reading a larger one takes longer than a round trip. */
const LISTED_BYTES_MAX = 8 * 2 ** 20

type View = Partial<Extract<CatalogReply, { readonly type: 'mount-view' }>>

export function answerMountQuery(
  state: CatalogState,
  query: Extract<CatalogQuery, { readonly type: 'mount-view' }>,
  peer: PeerId,
): CatalogReply {
  const { aspect } = query
  requireMountedVolume(state, query.volume)
  state.requireAllowed('fs.read', query.by, peer)
  if (aspect.type === 'open' && aspect.isWrite) state.requireAllowed('fs.write', query.by, peer)
  const by = state.peers.find(query.by) ?? -1
  const { tree } = state.enterTree({ path: query.tree ?? '/' }, by)
  if (tree === state.tree) requireUndelegated(state, query, mountKeyOf(query, peer))
  const viewer = { state, tree, by }
  return tree.withOwnerOverride(() => {
    requireReachable(viewer, query.place)
    const reply = {
      type: 'mount-view',
      serial: state.requireVolume().serial ?? 0,
      ...(query.route && { routeEnd: endOf(viewer, query.route) }),
    } as const
    const { inode, ...found } = tree.find(query.place, by, { isLink: !(aspect.type === 'stat' && aspect.isFollowed) })
    if (inode === undefined) return reply
    return { ...describeAspect(viewer, { ...found, inode }, aspect), ...reply, stat: statOf(viewer, inode) }
  })
}

/** Throws `ESTALE` if the volume that was mounted has been removed. */
export function requireMountedVolume({ volume }: CatalogState, id: string): void {
  if (volume?.id !== id) throw posixError('ESTALE', '', 'the mounted volume was removed')
}

export function statOf(viewer: Viewer, inode: number, isReachable = true): Stat {
  const { tree, by } = viewer
  const key = isReachable ? inodeKeyOf(viewer, inode) : undefined
  const { type, mode, linksCount, sizeBytes, modifiedMs, changedMs, version, generation, target, defaults, unix } =
    tree.inode(inode)
  const { kind = FILE_TYPE[type], ...others } = unix ?? {}
  return {
    inode,
    // A special file that another client has given contents is a regular file.
    mode: mode | (sizeBytes > 0 ? FILE_TYPE[type] : kind),
    linksCount,
    sizeBytes: target === undefined ? sizeBytes : utf8Bytes(target),
    modifiedMs,
    changedMs,
    version,
    ...(generation !== undefined && { generation }),
    ...others,
    ...(!tree.owns(inode, by) && { isForeign: true }),
    ...(key !== undefined && { key }),
    ...(defaults && { hasDefaultAcl: true }),
  }
}

function endOf(viewer: Viewer, route: MountPlace): number {
  try {
    requireReachable(viewer, route)
    return viewer.tree.find(route, viewer.by).inode ?? 0
  } catch (thrown) {
    if (thrown instanceof RoostError) return 0
    throw thrown
  }
}

function describeAspect(viewer: Viewer, found: ExistingPath, aspect: Aspect): View {
  const { state, tree, by } = viewer
  const { inode, path } = found
  const { target, attributes, parent = ROOT } = tree.inode(inode)
  switch (aspect.type) {
    case 'stat':
      return {}
    case 'details':
      tree.require('enter', ROOT, by, path)
      return { ...(target && { target }), ...(attributes && { attributes }) }
    case 'list': {
      tree.require('read', inode, by, path)
      const isSearchable = tree.may('enter', inode, by)
      const hasContents = aspect.hasContents === true && isSearchable
      const isIncluded = (child: number): boolean =>
        hasContents &&
        tree.inode(child).sizeBytes <= LISTED_BYTES_MAX &&
        tree.may('read', child, by) &&
        !state.maps.isFreed(tree.inode(child).map)
      const { items, isWhole } = pageOf(tree, found, aspect.after, (name, child) => ({
        name,
        stat: statOf(viewer, child, isSearchable),
        ...(isIncluded(child) && contentsOf(viewer, child)),
      }))
      return { page: { entries: items, isWhole, parent, ...(hasContents && { isSearchable }) } }
    }
    case 'open': {
      const { name, isRead, isWrite, keepsContents } = aspect
      if (name && tree.entry(name.at ?? ROOT, name.path) !== inode) throw posixError('ESTALE', name.path)
      if (isWrite) requireReplaceable(state, { place: { at: inode, path: '' }, sizeBytes: 0 }, by)
      if (isRead) tree.require('read', inode, by, path)
      if (keepsContents) state.maps.requireUnfreed(tree.inode(inode).map, name?.path ?? '')
      return isRead ? contentsOf(viewer, inode) : {}
    }
    case 'conflict': {
      tree.require('read', inode, by, path)
      const others = [...state.locks.held(inode, state.atMs)].filter(({ holder }) => holder.handle !== aspect.handle)
      const conflict = conflicting(
        others.map(({ range }) => range),
        aspect,
      )
      return conflict ? { conflict } : {}
    }
  }
}

function contentsOf({ state, tree }: Viewer, inode: number): Pick<View, 'contents'> {
  const { map } = tree.inode(inode)
  if (map === undefined || !state.maps.exists(map)) return {}
  return { contents: { map, key: state.deriveKey(map), ...locateExtents(state, state.maps.block(map, 0)) } }
}
