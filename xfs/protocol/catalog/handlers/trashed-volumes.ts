import { RoostError, type ApplyContext, type PeerId } from '../../../../overlay/index.ts'
import { volumeNameOf, type VolumeId } from '../../objects.ts'
import type { CatalogCommand, CatalogReply } from '../messages.ts'
import { TRASHED_COUNT_MAX, type TrashedVolume } from '../removal-messages.ts'
import { Rows } from '../rows.ts'
import { ROOT } from '../tree.ts'
import { policyRequestsOf } from '../vo-policy.ts'
import { CatalogState, type CommandOf } from './state.ts'
import { removeVolume, requireRemovableVolume } from './volume-commands.ts'

/**
 * Removing a volume moves its rows aside, where no other command or query sees them. The catalog is then as free as after
 * `remove-volume`, and can hold a new volume with the same name. Stores keep the objects, because they delete those only
 * for an id in `rows.removed`. The volume gets there when it is purged.
 */

export type TrashedCommand =
  | CommandOf<'restore-volume' | 'release-volume' | 'tidy-volumes'>
  | (CommandOf<'remove-volume'> & { readonly ifTrashed: true })

/** Reports whether a command concerns trashed volumes, and so needs no current one. */
export function isForTrashed(command: CatalogCommand): command is TrashedCommand {
  if (command.type === 'remove-volume') return command.ifTrashed === true
  return command.type === 'restore-volume' || command.type === 'release-volume' || command.type === 'tidy-volumes'
}

/** Returns a view of a trashed volume. Throws `VOLUME_NOT_FOUND` if it has been purged or restored. */
export function trashedState({ host, rows }: CatalogState, id: VolumeId): CatalogState {
  const trashed = rows.trashed.get(id)
  if (!trashed) throw new RoostError('VOLUME_NOT_FOUND', `no removed volume has the id ${id}`)
  return new CatalogState(host, trashed)
}

/** Applies `trash-volume`. A volume that has no trash time, or nothing to restore, is purged at once. */
export function trashVolume(state: CatalogState, command: CommandOf<'trash-volume'>, by: number): CatalogReply {
  const { rows, tree } = state
  const volume = requireRemovableVolume(state, command, by)
  const isBare = tree.isEmpty(ROOT) && rows.snapshots.size + rows.history.trash.size === 0
  if (!volume.trashMs || isBare) removeVolume(state, { ...command, type: 'remove-volume' }, by)
  else {
    const trashed = new Rows()
    rows.volume.set('', { ...volume, removal: { atMs: command.atMs, groupMs: state.atMs } })
    rows.swapVolume(trashed)
    rows.trashed.set(volume.id, trashed)
    state.forget()
    for (const id of [...rows.trashed.keys()].slice(0, -TRASHED_COUNT_MAX)) purge(state, id, command.atMs)
  }
  return listTrashedVolumes(state)
}

export function admitForTrashed(state: CatalogState, command: TrashedCommand, peer: PeerId | undefined): void {
  const { host, rows } = state
  if (command.type === 'tidy-volumes') {
    const [id] = rows.trashed.keys()
    if (id === undefined) throw new RoostError('CONFLICT', 'the catalog has no removed volumes')
    if (peer === undefined || !host.members(id).includes(peer))
      throw new RoostError('DENIED', "only a catalog's replicas may purge its removed volumes")
  } else
    for (const request of policyRequestsOf(command, trashedState(state, command.id).policyResource()))
      host.policy.authorize(request)
}

export function applyToTrashed(state: CatalogState, command: TrashedCommand, context: ApplyContext): CatalogReply {
  const { peer, atMs } = context
  const { rows, authorizations } = state
  if (command.type === 'release-volume') return releaseStore(state, command, context)
  if (command.type === 'tidy-volumes') {
    for (const [id, { volume }] of rows.trashed) {
      const { removal, trashMs = 0 } = volume.get('')!
      if (command.isCrowded || atMs >= removal!.groupMs + trashMs) purge(state, id, command.atMs)
    }
  } else {
    const trashed = trashedState(state, command.id)
    authorizations.require(peer, command.by, atMs)
    trashed.requireVolumeOwner(trashed.peers.find(command.by) ?? -1)
    if (command.type === 'remove-volume') purge(state, command.id, command.atMs)
    else restore(state, trashed)
  }
  return { type: 'done' }
}

export function listTrashedVolumes(state: CatalogState): CatalogReply {
  state.requireUndissolved()
  const volumes = [...state.rows.trashed.keys()].map((id): TrashedVolume => {
    const trashed = trashedState(state, id)
    const { removal, trashMs = 0, usedBytes } = trashed.requireVolume()
    const { owner } = trashed.policyResource()
    return { id, owner, atMs: removal!.atMs, trashMs, usedBytes, trashBytes: trashed.trash.sizeBytes }
  })
  if (!state.volume) return { type: 'trashed-volumes', volumes }
  const { id, createdMs = 0 } = state.volume
  return { type: 'trashed-volumes', volumes, current: { id, owner: state.policyResource().owner, createdMs } }
}

/** Measures what a trashed volume takes on a store. */
export function trashedShareOf(state: CatalogState, id: VolumeId, peer: PeerId): { ageMs: number; bytes: number } {
  const trashed = trashedState(state, id)
  const store = trashed.peers.find(peer) ?? -1
  let bytes = 0
  for (const map of keptMapsOf(trashed))
    for (const extent of trashed.maps.extentsOf(map)) if (extent.stores.includes(store)) bytes += extent.bytes
  const ageMs = Math.max(0, Math.floor(state.host.runtime.wallMs) - trashed.requireVolume().removal!.atMs)
  return { ageMs, bytes }
}

function restore(state: CatalogState, trashed: CatalogState): void {
  const { removal: _removal, ...volume } = trashed.requireVolume()
  const name = volumeNameOf(volume.id)
  if (state.volume)
    throw new RoostError('EEXIST', `a newer volume has the name ${name}`, {
      hint: `remove that with \`roost fs rm-volume ${name}\`, and run \`roost fs restore-volume ${name} --id ${volume.id}\``,
    })
  state.rows.swapVolume(trashed.rows)
  state.rows.trashed.delete(volume.id)
  state.rows.volume.set('', volume)
  state.forget()
}

function purge({ rows }: CatalogState, id: VolumeId, atMs: number): void {
  rows.trashed.delete(id)
  rows.removed.set(id, atMs)
}

/** Gives up a store's copies. A volume is restored whole or not at all, so it is purged with the last copy of any chunk. */
function releaseStore(
  state: CatalogState,
  command: CommandOf<'release-volume'>,
  { peer, index, atMs }: ApplyContext,
): CatalogReply {
  const trashed = trashedState(state, command.id)
  const store = trashed.peers.find(peer) ?? -1
  const maps = keptMapsOf(trashed)
  const hasLast = maps.some((map) =>
    trashed.maps.extentsOf(map).some(({ stores }) => stores.length === 1 && stores[0] === store),
  )
  if (hasLast && command.keepsLast) return { type: 'released', isReleased: false }
  if (hasLast) purge(state, command.id, command.atMs)
  else {
    for (const map of maps) if (trashed.maps.usesStore(map, store)) trashed.maps.dropStore(map, store)
    // A write from before the removal must not commit the store's receipts after a restore.
    const fence = trashed.nextSerial(index)
    trashed.rows.volume.set('', { ...trashed.requireVolume(), fence, fencedAtMs: atMs })
  }
  return { type: 'released', isReleased: true }
}

/** Lists the maps other than those that wait for garbage collection. */
function keptMapsOf({ rows }: CatalogState): number[] {
  const maps = new Set(Array.from(rows.blocks.entriesFrom(''), ([key]) => Number.parseInt(key, 10)))
  for (const [, map] of rows.retired.entriesFrom('')) maps.delete(map)
  return [...maps]
}
