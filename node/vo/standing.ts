import { RoostError, type PeerId, type RosterView } from '../../overlay/index.ts'
import type { Certified } from './check.ts'

type Kind = 'node' | 'member'

/** Throws `CREDENTIAL_REVOKED` if a key may never be used in this grid again. */
export function requireNotRevoked(view: RosterView, kind: Kind, key: PeerId): void {
  if (view.isDissolved)
    throw new RoostError('CREDENTIAL_REVOKED', 'the grid has been dissolved', {
      hint: 'run `roost leave` on each machine',
    })
  if (view.standingOf(kind, key) === 'revoked')
    throw new RoostError('CREDENTIAL_REVOKED', `${kind} ${view.members.get(key)?.name ?? key} has been revoked`)
}

/**
 * Checks that the holder of a certificate is in the grid. The roster decides, except for a key that it does not mention
 * and that the authority has certified: that is a node or member from the first release.
 */
export function requireStanding(
  view: RosterView,
  kind: Kind,
  { id, isSelfSigned }: Pick<Certified, 'id' | 'isSelfSigned'>,
): void {
  requireNotRevoked(view, kind, id)
  const standing = view.standingOf(kind, id)
  if (standing === 'active' || (standing === 'unknown' && !isSelfSigned && view.trustsAuthority)) return
  const why = standing === 'void' ? 'was invited by a member who has been removed' : "is not in the grid's roster"
  throw new RoostError('CREDENTIAL_INVALID', `${kind} ${id} ${why}`)
}

/** Throws unless a member may use the grid's resources, which a node-only member may not. */
export function requireNotRemoved(view: RosterView, member: PeerId): void {
  requireNotRevoked(view, 'member', member)
  if (view.removed.has(member))
    throw new RoostError(
      'DENIED',
      `${view.members.get(member)?.name ?? member} may lend machines, but not use the grid`,
      {
        hint: 'an admin can change that with `roost vo role MEMBER member`',
      },
    )
}
