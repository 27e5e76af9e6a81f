import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { rowKey, trashedState, type CatalogState } from './handlers/index.ts'
import type { CatalogCommand, Place } from './messages.ts'
import { allowanceKeyOf } from './mount-sessions.ts'
import type { Inode } from './rows.ts'
import { findReferringSnapshot } from './snapshots.ts'

/** The effect of a command on the size of a file. */
export interface Growth {
  readonly path: string
  /** The file's new size. Undefined for a copy whose source does not exist. */
  readonly sizeBytes: number | undefined
  /** The size of the contents that it replaces, unless a snapshot keeps them. */
  readonly freedBytes: number
}

/** Returns what a command would do to the volume's size if it were applied now, or undefined if it cannot add to it. */
export function growthOf(state: CatalogState, command: CatalogCommand): Growth | undefined {
  const { by } = command
  if (command.type === 'copy')
    return writeGrowthOf(state, { by, place: command.to, sizeBytes: inodeAt(state, command.from, by)?.sizeBytes })
  if (command.type === 'restore-volume')
    return { path: '', sizeBytes: trashedState(state, command.id).chargedBytes, freedBytes: 0 }
  if (command.type === 'mount-batch') return batchGrowthOf(state, command)
  if (command.type === 'merge') return mergeGrowthOf(state, command)
  if (command.type === 'write-files') {
    // No space counts as freed, because a file that shrinks can fail while the others succeed.
    const sizeBytes = command.files.reduce((sum, file) => sum + file.sizeBytes, 0)
    return { path: command.files[0]?.path ?? '', sizeBytes, freedBytes: 0 }
  }
  if (command.type === 'put-part') return { path: command.key, sizeBytes: command.sizeBytes, freedBytes: 0 }
  if (command.type === 'put-key') return keyGrowthOf(state, command)
  if (command.type === 'undelete') {
    const sizeBytes = command.ids.reduce((sum, id) => sum + (state.trash.get(id)?.inode.sizeBytes ?? 0), 0)
    return { path: command.place.path, sizeBytes, freedBytes: 0 }
  }
  return 'sizeBytes' in command ? writeGrowthOf(state, command) : undefined
}

export function writeGrowthOf(
  state: CatalogState,
  { by, place, sizeBytes }: { readonly by: PeerId; readonly place: Place; readonly sizeBytes?: number | undefined },
): Growth {
  const { map, sizeBytes: oldBytes = 0 } = inodeAt(state, place, by) ?? {}
  const isKept = map !== undefined && findReferringSnapshot(state.rows.snapshots, map, '') !== undefined
  return { path: place.path, sizeBytes, freedBytes: isKept ? 0 : oldBytes }
}

/** Counts no space as freed by a file that shrinks, because its change can fail while the others succeed. */
function batchGrowthOf(state: CatalogState, batch: CatalogCommand & { type: 'mount-batch' }): Growth | undefined {
  const { by, changes } = batch
  const total = { path: '', sizeBytes: 0, freedBytes: 0 }
  let grownBytes = 0
  for (const change of changes)
    if (change.type === 'take-space') total.sizeBytes += change.bytes + change.spareBytes
    else if (change.type === 'create' && change.contents) {
      total.sizeBytes += change.contents.sizeBytes
      grownBytes += change.contents.sizeBytes
    } else if (change.type === 'amend') {
      const { place, sizeBytes } = change
      total.sizeBytes += sizeBytes
      // An earlier change in the batch could make a path lead to another file.
      if (place.path !== '') continue
      total.freedBytes += Math.min(sizeBytes, writeGrowthOf(state, { by, place }).freedBytes)
      grownBytes += Math.max(0, sizeBytes - (inodeAt(state, place, by)?.sizeBytes ?? 0))
    }
  // The mount's allowance is charged already.
  total.freedBytes += Math.min(grownBytes, state.rows.mounts.allowances.get(allowanceKeyOf(batch))?.bytes ?? 0)
  return total.sizeBytes > 0 ? total : undefined
}

function mergeGrowthOf(state: CatalogState, { by, changes }: CatalogCommand & { type: 'merge' }): Growth | undefined {
  const total = { path: changes[0]?.place.path ?? '', sizeBytes: 0, freedBytes: 0 }
  for (const { place, action } of changes) {
    if ('sizeBytes' in action) total.sizeBytes += action.sizeBytes
    const { type, linksCount } = inodeAt(state, place, by, { isLink: true }) ?? {}
    if (action.type !== 'keep' && action.type !== 'set' && type === 'file' && linksCount === 1)
      total.freedBytes += writeGrowthOf(state, { by, place }).freedBytes
  }
  return total.sizeBytes > 0 ? total : undefined
}

function keyGrowthOf(
  state: CatalogState,
  { by, key, sizeBytes, upload = 0 }: CatalogCommand & { type: 'put-key' },
): Growth {
  const place = { path: `/${key}` }
  // Replacing a link frees nothing.
  const { type, linksCount } = inodeAt(state, place, by, { isLink: true }) ?? {}
  const fileBytes = type === 'file' && linksCount === 1 ? writeGrowthOf(state, { by, place }).freedBytes : 0
  const partsBytes = state.rows.multiparts.get(rowKey(upload))?.sizeBytes ?? 0
  return { path: place.path, sizeBytes, freedBytes: fileBytes + partsBytes }
}

function inodeAt(
  state: CatalogState,
  wanted: Place,
  by: PeerId,
  options?: { readonly isLink: boolean },
): Inode | undefined {
  try {
    const { tree, place } = state.selectTree(wanted)
    return tree.inode(tree.findExisting(place, state.peers.find(by) ?? -1, options).inode)
  } catch (thrown) {
    if (thrown instanceof RoostError) return undefined
    throw thrown
  }
}
