import type { PeerId } from '../../../../overlay/index.ts'
import type { CatalogCommand, CatalogQuery, Place } from '../messages.ts'
import type { MountChange } from '../mount-messages.ts'
import type { Access } from './scope.ts'

/** Says what each request needs from a job's grant. */

export type Need =
  /** The member's own authority, which no job has. */
  | 'member'
  /** All of the volume, writable. */
  | 'volume'
  /** Any writable path. */
  | 'writer'
  /** Any writable path, or an input that the volume allows to be copied to the job's nodes. */
  | 'copier'
  /** `isLink` must be what the handler passes to `Tree.find`. `tree` selects a snapshot, as for a mount's query. */
  | { readonly access: Access; readonly place: Place; readonly isLink: boolean; readonly tree?: string }

const target = (access: Access, place: Place): Need => ({ access, place, isLink: false })
const entry = (access: Access, place: Place): Need => ({ access, place, isLink: true })

export function needsOf(request: Extract<CatalogCommand | CatalogQuery, { readonly by: PeerId }>): readonly Need[] {
  switch (request.type) {
    case 'look':
      return [{ access: 'look', place: request.place, isLink: request.isLink }]
    case 'list':
    case 'names':
    case 'subtree':
    case 'find':
    case 'open':
    case 'locks':
    case 'readers':
    case 'archive-list':
    // A program may lock a file that it can only read.
    case 'lock':
      return [target('read', request.place)]
    case 'open-files':
      return request.files.map(({ path }) => target('read', { path }))
    case 'mount-view':
      return needsOfView(request)
    case 'permit':
      return request.right === 'write' ? ['copier'] : []
    case 'add-copy':
      return ['copier']
    case 'writable':
    case 'write':
    case 'amend':
    case 'set':
    case 'set-attributes':
    case 'set-access':
      return [target('write', request.place)]
    case 'make-directory':
      return [entry('directory', request.place)]
    case 'make-link':
    case 'remove':
      return [entry('name', request.place)]
    case 'rename':
      return [entry('name', request.from), entry('name', request.to)]
    // The new name would make the file writable.
    case 'link':
      return [entry('write', request.from), entry('name', request.to)]
    case 'copy':
      return [target('read', request.from), target('write', request.to)]
    case 'stage':
    case 'draft':
    case 'abandon':
      return ['writer']
    // Each of their parts is confined by itself.
    case 'batch':
    case 'mount-batch':
    case 'write-files':
    // These reach only the sender's own locks, or make mounts save their changes.
    case 'unlock':
    case 'renew-locks':
    case 'recall':
      return []
    // Only a job's own code sends these, which needs `volumes`.
    case 'remove-version':
    case 'pin':
    case 'unpin':
    case 'set-lifetime':
    case 'reserve':
    case 'unreserve':
    case 'drop-copy':
    case 'trash':
    case 'changes':
    case 'undelete':
    case 'put-key':
    case 'delete-key':
    case 'start-multipart':
    case 'put-part':
    case 'abort-multipart':
    case 'keys':
    case 'open-key':
    case 'key-writable':
    case 'multiparts':
    case 'parts':
      return ['volume']
    case 'found':
    case 'set-policy':
    case 'set-goal':
    case 'grow':
    case 'remove-volume':
    case 'dissolve':
    case 'revoke':
    case 'vouch':
    case 'borrow':
    case 'end-grant':
    case 'set-group':
    case 'set-heir':
    case 'locate':
    case 'trash-volume':
    case 'restore-volume':
    case 'tidy-volumes':
    case 'release-volume':
    case 'add-conflict':
    case 'resolve-conflict':
    case 'conflicts':
    case 'make-snapshot':
    case 'remove-snapshot':
    case 'begin-merge':
    case 'merge':
    case 'end-merge':
    case 'archive':
    case 'unarchive':
    case 'purge-trash':
    case 'release-trash':
    case 'purge':
    case 'fence':
    case 'tidy':
    case 'trimmed':
    case 'rebalance':
    case 'rebalanced':
    case 'restore-quorum':
      return ['member']
    default:
      return unlisted(request)
  }
}

function needsOfView({ place, aspect, route, tree = '/' }: Extract<CatalogQuery, { type: 'mount-view' }>): Need[] {
  const isLink = !(aspect.type === 'stat' && aspect.isFollowed)
  const isLook = aspect.type === 'stat' || aspect.type === 'details'
  const access = isLook ? 'look' : aspect.type === 'open' && aspect.isWrite ? 'write' : 'read'
  const needs: Need[] = [{ access, place, isLink, tree }]
  return route ? [...needs, { access: 'look', place: route, isLink: false, tree }] : needs
}

export function needsOfChange(change: MountChange): readonly Need[] {
  switch (change.type) {
    case 'create':
    case 'remove':
      return [entry('name', change.place)]
    case 'rename':
      return [entry('name', change.from), entry('name', change.to)]
    case 'link':
      return [entry('write', change.from), entry('name', change.to)]
    case 'set':
    case 'set-attributes':
    case 'amend':
      return [target('write', change.place)]
    case 'lock':
      return [target('read', change.place)]
    case 'writing':
      return change.inodes.map((at) => entry('write', { at, path: '' }))
    case 'draft':
    case 'abandon':
    case 'take-space':
    case 'delegate':
      return ['writer']
    // These reach only what the mount itself holds.
    case 'drop':
    case 'unlock':
    case 'renew-locks':
    case 'return-space':
    case 'undelegate':
    case 'lease-reads':
    case 'return-reads':
    case 'renew':
    case 'unmount':
      return []
    default:
      return unlisted(change)
  }
}

/** Makes the compiler ask for a case for each new type of request. */
function unlisted(_request: never): readonly Need[] {
  return ['member']
}
