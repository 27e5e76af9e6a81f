import type { CatalogCommand, CatalogQuery } from '../catalog/index.ts'

/** Which requests a branch may answer. It takes only changes that a merge can carry, and none that exclude others. */

export const OFFLINE_WARNING =
  'working offline: files may be out of date, and changes stay on this machine until the volume has a quorum again'

const QUERIES: ReadonlySet<CatalogQuery['type']> = new Set([
  'look',
  'readers',
  'list',
  'subtree',
  'names',
  'find',
  'open',
  'open-files',
  'block',
  'writable',
  'mount-view',
  'groups',
  'group',
  'snapshots',
  'keys',
  'open-key',
])

const COMMANDS: ReadonlySet<CatalogCommand['type']> = new Set([
  'vouch',
  'make-directory',
  'make-link',
  'link',
  'rename',
  'remove',
  'batch',
  'copy',
  'set-attributes',
  'stage',
  'write',
  'draft',
  'abandon',
  'mount-batch',
])

/** Says what needs the quorum, as the subject of a sentence, or returns undefined if a branch can do it. */
export function quorumNeededFor(request: CatalogCommand | CatalogQuery): string | undefined {
  switch (request.type) {
    case 'set':
      return (request.owner ?? request.group) === undefined ? undefined : 'a change of owner'
    case 'amend':
      return request.handle === undefined ? undefined : 'a write under a lock'
    case 'lock':
    case 'unlock':
    case 'renew-locks':
    case 'locks':
      return 'a lock'
    case 'set-policy':
      return 'a change of policy'
    case 'set-access':
    case 'set-group':
      return 'a change of access rights'
    case 'make-snapshot':
    case 'remove-snapshot':
      return 'a change of snapshots'
    case 'key-writable':
    case 'put-key':
    case 'delete-key':
    case 'start-multipart':
      return 'a write through S3'
    default: {
      const types: ReadonlySet<string> = 'atMs' in request ? COMMANDS : QUERIES
      return types.has(request.type) ? undefined : 'this operation'
    }
  }
}

/**
 * Reports whether a branch may take a command that the grid may also have applied. A second `write` stores the same
 * contents. A mount cannot report an unknown outcome. The merge recognises the first result (file-history.ts).
 */
export function isRepeatable({ type }: CatalogCommand): boolean {
  return type === 'write' || type === 'mount-batch' || type === 'vouch' || type === 'stage' || type === 'draft'
}
