import type { PeerId } from '../../../../overlay/index.ts'
import type { CatalogCommand, Place } from '../messages.ts'
import { leadsToSnapshots } from '../snapshots.ts'
import { ClosedEntry, ROOT } from '../tree.ts'
import type { CatalogState } from './state.ts'

/**
 * Throws `EACCES` if a command reads from a snapshot and its member may not enter the live root. Only the leader checks
 * this, because logs of 0.3 and earlier have such commands.
 */
export function admitSnapshotSource(state: CatalogState, command: CatalogCommand, peer?: PeerId): void {
  const source = sourceOf(command)
  if (!source || !state.volume || !('by' in command) || !leadsToSnapshots(source)) return
  if (state.tree.may('enter', ROOT, state.peers.find(command.by) ?? -1)) return
  // The refusal would tell the sender what the member may do.
  if (peer !== undefined) state.authorizations.require(peer, command.by, state.atMs)
  throw new ClosedEntry(state.tree, { right: 'enter', inode: ROOT, path: source.path })
}

function sourceOf(command: CatalogCommand): Place | undefined {
  if (command.type === 'copy') return command.from
  if (command.type === 'archive') return command.place
  if (command.type === 'put-key' && command.source.type === 'copy') return { path: `/${command.source.key}` }
  return undefined
}
