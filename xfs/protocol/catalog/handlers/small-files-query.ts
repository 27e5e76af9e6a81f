import { RoostError, type PeerId } from '../../../../overlay/index.ts'
import { SMALL_OBJECT_BYTES_MAX } from '../../objects.ts'
import type { CatalogQuery, CatalogReply } from '../messages.ts'
import type { Extent } from '../rows.ts'
import { locateExtents } from './replies.ts'
import type { CatalogState } from './state.ts'

type Query = Extract<CatalogQuery, { type: 'open-files' }>

/** Stands for a file that must be opened by itself, which gives the reason. */
const NO_EXTENT: Extent = { hash: '', bytes: 0, stores: [] }

/** Locates the one object of each of several small files. */
export function openSmallFiles(state: CatalogState, query: Query, peer: PeerId): CatalogReply {
  state.requireAllowed('fs.read', query.by, peer)
  const by = state.peers.find(query.by) ?? -1
  const extents = query.files.map((file) => {
    try {
      return extentOf(state, file, by) ?? NO_EXTENT
    } catch (thrown) {
      if (thrown instanceof RoostError) return NO_EXTENT
      throw thrown
    }
  })
  return { type: 'block', ...locateExtents(state, extents) }
}

function extentOf(state: CatalogState, { path, version }: Query['files'][number], by: number): Extent | undefined {
  const { tree, place } = state.enterTree({ path }, by)
  const { inode: number } = tree.findExisting(place, by)
  tree.require('read', number, by, path)
  const { map, sizeBytes, version: current } = tree.inode(number)
  if (map === undefined || current !== version || sizeBytes > SMALL_OBJECT_BYTES_MAX) return undefined
  const [extent] = state.maps.block(map, 0)
  return extent?.bytes === sizeBytes && extent.stores.length > 0 ? extent : undefined
}
