import { RoostError, type PeerId } from '../../../../overlay/index.ts'
import type { CatalogCommand, CatalogQuery, CatalogReply, Place } from '../messages.ts'
import type { MountChange } from '../mount-messages.ts'
import { DELEGATED_COUNT_MAX, DELEGATION_MS } from '../mount-sessions.ts'
import { posixError } from '../posix.ts'
import type { CatalogState } from './state.ts'

/**
 * A delegation leases a range of new inode numbers to one mount, which may then acknowledge changes to those inodes
 * before it commits them. Any other request that reaches one of them fails with `DIRECTORY_BUSY`; its sender recalls
 * the delegations and retries. Compare NFSv4's delegations (RFC 8881, section 10).
 */

/** Every path lookup is checked against all delegations. Further mounts commit each change before it returns. */
const DELEGATIONS_COUNT_MAX = 64
/** How long after a recall no delegation is granted, so that the waiting request gets its turn. */
const RECALL_PAUSE_MS = 1_000

/** The requests that depend on inodes that they do not name. */
const VOLUME_WIDE: ReadonlySet<string> = new Set([
  'find',
  'archive-list',
  'subtree',
  'keys',
  'make-snapshot',
  'resolve-conflict',
  'set-policy',
  'trash',
  'trash-volume',
  'undelete',
])

/** Starts a delegation and returns its first inode number. */
export function delegate(state: CatalogState, mount: string): number {
  const { delegations, reserved } = state.rows.mounts
  const volume = state.requireVolume()
  if (delegations.size >= DELEGATIONS_COUNT_MAX || state.atMs < (volume.recalledMs ?? -Infinity) + RECALL_PAUSE_MS)
    throw posixError('EAGAIN', '', 'no delegation is available')
  const range = { from: volume.nextInode, until: volume.nextInode + DELEGATED_COUNT_MAX }
  state.rows.volume.set('', { ...volume, nextInode: range.until })
  reserved.set(mount, range)
  delegations.set(mount, { ...range, untilMs: state.atMs + DELEGATION_MS, isRecalled: false })
  return range.from
}

/** Ends a delegation. Takes back its unused numbers if possible, because 32-bit programs need small ones. */
export function undelegate(state: CatalogState, mount: string, unusedFrom = Infinity): void {
  const { delegations, reserved } = state.rows.mounts
  const [volume, range] = [state.requireVolume(), reserved.get(mount)]
  if (range?.until === volume.nextInode && unusedFrom < range.until)
    state.rows.volume.set('', { ...volume, nextInode: Math.max(range.from, unusedFrom) })
  delegations.delete(mount)
  reserved.delete(mount)
}

/** Extends a mount's delegation. Returns false if it has none, or has to return it. */
export function renewDelegation({ rows, atMs }: CatalogState, mount: string): boolean {
  const held = rows.mounts.delegations.get(mount)
  if (!held || held.isRecalled) return false
  rows.mounts.delegations.set(mount, { ...held, untilMs: atMs + DELEGATION_MS })
  return true
}

/** Stops all delegations from being renewed. Their holders learn this from their next reply. */
export function recallDelegations(state: CatalogState): CatalogReply {
  const { delegations } = state.rows.mounts
  for (const [mount, held] of [...delegations.entriesFrom('')]) delegations.set(mount, { ...held, isRecalled: true })
  state.rows.volume.set('', { ...state.requireVolume(), recalledMs: state.atMs })
  return { type: 'done' }
}

/** Throws `DIRECTORY_BUSY` if a request reaches an inode that is delegated to a mount other than `own`. */
export function requireUndelegated(
  state: CatalogState,
  request: CatalogCommand | CatalogQuery | MountChange,
  own?: string,
): void {
  const { delegations } = state.rows.mounts
  if (delegations.size === 0 || state.staleRead) return
  const others = [...delegations.entriesFrom('')].filter(([mount]) => mount !== own)
  if (others.length === 0) return
  let isBusy = VOLUME_WIDE.has(request.type)
  const visit = (inode: number): void => {
    isBusy ||= others.some(([, { from, until }]) => from <= inode && inode < until)
  }
  const parts = request.type === 'batch' || request.type === 'merge' ? request.changes : [request]
  const places =
    request.type === 'write-files' || request.type === 'open-files' ? request.files : parts.flatMap(placesOf)
  for (const place of places)
    try {
      state.tree.find(place, state.requireVolume().owner, { visit })
    } catch (thrown) {
      // The request itself reports an invalid path.
      if (!(thrown instanceof RoostError)) throw thrown
    }
  if (isBusy) throw new RoostError('DIRECTORY_BUSY', 'a mount is still saving a directory that it has just created')
}

export function placesOf(request: Readonly<Record<string, unknown>>): Place[] {
  if (typeof request['key'] === 'string') return [{ path: `/${request['key']}` }]
  return [request['place'], request['from'], request['to']].filter((field): field is Place => typeof field === 'object')
}

export function mountKeyOf({ by, mount }: { readonly by: PeerId; readonly mount: number }, node: PeerId): string {
  return `${node}/${by}/${mount}`
}
