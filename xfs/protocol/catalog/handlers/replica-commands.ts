import { RoostError } from '../../../../overlay/index.ts'
import { isAcknowledged } from '../../objects.ts'
import type { CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import type { CatalogState, CommandOf } from './state.ts'

/** Commands that change which stores have an object. */

export function addCopy(state: CatalogState, { map, block, at, copy, lost, key }: CommandOf<'add-copy'>): CatalogReply {
  const { id, isAttested } = state.requireVolume()
  // Without this check, any reader of a file could replace all of its stores with its own node.
  if (isAttested && lost !== undefined && key?.join() !== state.deriveKey('keepers').join())
    throw posixError('EPERM', `object ${copy.hash}`, 'only a catalog replica can declare a copy lost')
  if (copy.volume !== id || !isAcknowledged(copy, state.host.runtime.crypto))
    throw new RoostError(
      'SIGNATURE_INVALID',
      `invalid acknowledgement from store ${copy.store} for object ${copy.hash}`,
    )
  const stores = { store: state.peers.numberOf(copy.store), lost: lost === undefined ? lost : state.peers.find(lost) }
  if (!state.maps.addCopy({ map, block, at }, { hash: copy.hash, ...stores }))
    throw posixError('ESTALE', `object ${copy.hash}`, 'the file no longer contains this object')
  return { type: 'done' }
}

export function dropCopy(state: CatalogState, { map, block, at, store, kept }: CommandOf<'drop-copy'>): CatalogReply {
  const { id, copiesCount } = state.requireVolume()
  const { crypto } = state.host.runtime
  const hash = kept[0]?.hash ?? ''
  if (kept.some((copy) => copy.volume !== id || copy.hash !== hash || !isAcknowledged(copy, crypto)))
    throw new RoostError(
      'SIGNATURE_INVALID',
      `invalid acknowledgement from one of the remaining stores for object ${hash}`,
    )
  if (state.retention.pins.isOnMap(map, state.atMs)) throw posixError('EBUSY', `object ${hash}`, 'its file is pinned')
  const numbers = new Set(kept.flatMap((copy) => state.peers.find(copy.store) ?? []))
  const dropped = { hash, store: state.peers.find(store) ?? -1, kept: numbers, keptCount: copiesCount }
  if (!state.maps.dropCopy({ map, block, at }, dropped))
    throw posixError('EINVAL', `object ${hash}`, `fewer than ${copiesCount} copies would be left`)
  return { type: 'done' }
}

export function clearMaintenanceFlag(state: CatalogState, need: 'hasSurplus' | 'isUneven'): CatalogReply {
  const { [need]: _need, ...volume } = state.requireVolume()
  state.rows.volume.set('', volume)
  return { type: 'done' }
}
