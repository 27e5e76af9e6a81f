import { OBJECT_BYTES_MAX } from '../../objects.ts'
import type { CatalogReply } from '../messages.ts'
import { BLOCK_EXTENTS_COUNT, blockKey, type Inode } from '../rows.ts'
import type { Tree } from '../tree.ts'
import type { CatalogState } from './state.ts'

/**
 * Returns the offset of a file's first chunk that has lost all its copies, if any. Only the leader knows of losses, so
 * commands must not depend on the result.
 */
export function findDamage(state: CatalogState, { map }: Inode): number | undefined {
  if (map === undefined) return undefined
  const isLost = state.host.losses?.(state.requireVolume().id)
  if (!isLost) return undefined
  for (const { place, extent } of state.maps.extentsFrom(blockKey(map, 0))) {
    if (place.map !== map) break
    if (extent.stores.every((store) => isLost(state.peers.peerOf(store), extent.hash)))
      return (place.block * BLOCK_EXTENTS_COUNT + place.at) * OBJECT_BYTES_MAX
  }
  return undefined
}

/** Adds `damagedAt` to the entry in a query's reply. */
export function withDamage(state: CatalogState, tree: Tree, reply: CatalogReply): CatalogReply {
  if (reply.type !== 'entry' && reply.type !== 'file') return reply
  const damagedAt = findDamage(state, tree.inode(reply.entry.inode))
  return damagedAt === undefined ? reply : { ...reply, entry: { ...reply.entry, damagedAt } }
}
