import type { PeerId } from '../../../../overlay/index.ts'
import { GROUP, type MemberRights } from '../access.ts'
import type { CatalogReply, Entry, Located } from '../messages.ts'
import type { Extent, Volume } from '../rows.ts'
import type { ExistingPath, Tree } from '../tree.ts'
import type { CatalogState } from './state.ts'

/** Converts rows to the form that they have in replies. */

export function entryReply(state: CatalogState, number: number, tree = state.tree): CatalogReply {
  return { type: 'entry', entry: describeInode(state, number, tree) }
}

export function entryReplyWithDeadlines(state: CatalogState, resolved: ExistingPath): CatalogReply {
  const endMs = state.retention.endOf(resolved)
  const pins = state.retention.pins.of(resolved.inode, state.atMs).map((pin) => describeDeadline(state, pin))
  const times = {
    ...(endMs !== undefined && { lifetimeMs: remainingMs(state, endMs) }),
    ...(pins.length > 0 && { pins }),
  }
  return { type: 'entry', entry: { ...describeInode(state, resolved.inode, state.tree), ...times } }
}

export function describeInode(state: CatalogState, number: number, tree: Tree): Entry {
  const {
    map,
    generation: _generation,
    parent: _parent,
    note: _note,
    former: _former,
    unix: _unix,
    isImplicit: _isImplicit,
    owner,
    members,
    defaults,
    ...inode
  } = tree.inode(number)
  const copy = state.maps.copyOf(map)
  return {
    ...inode,
    ...(copy && { archived: copy.isFreed ? 'freed' : 'copied' }),
    inode: number,
    owner: state.ownerId(owner),
    ...(members && { members: describeRights(state, members) }),
    ...(defaults && { defaults: { ...defaults, members: describeRights(state, defaults.members) } }),
  }
}

/** Describes an inode for a listing, without the fields that can be large. */
export function summarizeInode(state: CatalogState, number: number, tree: Tree): Entry {
  const { attributes: _attributes, target: _target, members, defaults, ...entry } = describeInode(state, number, tree)
  const hasAcl = entry.type === 'directory' && (defaults !== undefined || Object.keys(members ?? {}).length > 0)
  return hasAcl ? { ...entry, hasAcl } : entry
}

export function describeVolume(
  state: CatalogState,
  {
    nextInode: _next,
    secret: _secret,
    serial: _serial,
    recalledMs: _recalledMs,
    hasSurplus: _hasSurplus,
    isUneven: _isUneven,
    lowered: _lowered,
    fencedAtMs: _fencedAtMs,
    isAttested: _isAttested,
    format: _format,
    createdMs: _createdMs,
    heirs,
    owner,
    ...volume
  }: Volume,
) {
  const reservations = state.retention.quota
    .reservations(state.atMs)
    .map((one) => ({ ...describeDeadline(state, one), bytes: one.bytes }))
  return {
    ...volume,
    owner: state.ownerId(owner),
    ...(heirs?.[owner] !== undefined && { creator: state.peers.peerOf(owner) }),
    inodesCount: state.rows.inodes.size,
    ...(state.trash.sizeBytes > 0 && { trashBytes: state.trash.sizeBytes }),
    ...(state.maps.keptBytes > 0 && { snapshotBytes: state.maps.keptBytes }),
    ...(reservations.length > 0 && { reservations }),
  }
}

export function locateExtents(state: CatalogState, extents: readonly Extent[]): Located {
  const places = new Map<number, number>()
  const placeOf = (store: number): number => {
    if (!places.has(store)) places.set(store, places.size)
    return places.get(store)!
  }
  const placed = extents.map((extent) => ({ ...extent, stores: extent.stores.map(placeOf) }))
  const stores: PeerId[] = [...places.keys()].map((store) => state.peers.peerOf(store))
  return { stores, extents: placed }
}

export function describeRights(state: CatalogState, members: MemberRights): MemberRights {
  return Object.fromEntries(
    Object.entries(members).map(([member, rights]) => [
      member === GROUP ? member : state.peers.peerOf(Number(member)),
      rights,
    ]),
  )
}

/**
 * Describes a pin or reservation by its owner and remaining time, since group time has no meaning outside the group.
 */
function describeDeadline(
  state: CatalogState,
  { member, untilMs }: { readonly member: number; readonly untilMs: number },
) {
  return { member: state.peers.peerOf(member), leftMs: remainingMs(state, untilMs) }
}

function remainingMs(state: CatalogState, untilMs: number): number {
  return Math.max(0, Math.floor(untilMs - state.atMs))
}
