import {
  CERTIFICATE_MS,
  PUBLISH_ACTION,
  RoostError,
  sessionState,
  STATEMENT_AHEAD_MS_MAX,
  VOLUME_GRANT_ACTION,
  type PeerId,
  type RosterView,
  type Handover,
} from '../../overlay/index.ts'
import type { Statement } from '../../overlay/contract/index.ts'

type Kind = 'node' | 'member'

/** Throws `CREDENTIAL_REVOKED` if a key may never be used in this grid again. */
export function requireNotRevoked(view: RosterView, kind: Kind, key: PeerId): void {
  if (view.isDissolved)
    throw new RoostError('CREDENTIAL_REVOKED', 'the grid has been dissolved', {
      hint: 'run `roost leave` on each machine',
    })
  if (view.standingOf(kind, key) === 'revoked')
    throw new RoostError('CREDENTIAL_REVOKED', `${kind} ${view.members.get(key)?.name ?? key} has been revoked`, {
      data: { revoked: key },
    })
}

/** Throws unless the roster lists a key as being in the grid. */
export function requireStanding(view: RosterView, kind: Kind, id: PeerId): void {
  requireNotRevoked(view, kind, id)
  const standing = view.standingOf(kind, id)
  if (standing === 'active') return
  if (kind === 'member' && !view.founding) throw noRosterError()
  if (kind === 'node' && view.nodes.get(id)?.hasLeft)
    throw new RoostError('CREDENTIAL_INVALID', `node ${id} has left the grid`, {
      hint: 'join again with a new ticket',
      data: { left: id },
    })
  const why = standing === 'void' ? 'was invited by a member who has been removed' : "is not in the grid's roster"
  throw new RoostError('CREDENTIAL_INVALID', `${kind} ${id} ${why}`)
}

/** Throws unless a member may use the grid's resources, which a node-only member may not. */
export function requireNotRemoved(view: RosterView, member: PeerId): void {
  requireNotRevoked(view, 'member', member)
  requireNotHandedOver(view, member)
  if (view.removed.has(member))
    throw new RoostError(
      'DENIED',
      `${view.members.get(member)?.name ?? member} may lend machines, but not use the grid`,
      {
        hint: 'an admin can change that with `roost vo role MEMBER member`',
      },
    )
}

/** Throws unless `member` is in the grid and has at least this role. A node-only machine has no member. */
export function requireRole(
  view: RosterView,
  member: { readonly id: PeerId } | undefined,
  role: 'member' | 'admin',
): void {
  if (member) requireNotRemoved(view, member.id)
  if (role === 'admin' && !(member && view.roleOf(member.id) === 'admin')) throw notAdminError(view)
  if (!member)
    throw new RoostError('DENIED', 'only a member can do this, and none is logged in on this machine', {
      hint: "run `roost vo login`, or use a member's machine",
    })
}

/** Returns the error of a node whose grid is from release 0.1, until `migrations/roster` has brought it the roster. */
export function noRosterError(): RoostError {
  return new RoostError('AUTHORITY_UNREACHABLE', "this machine stays out of the grid until it has the grid's roster", {
    hint: 'upgrade roost on the machine that created the grid, and start it; if it is lost, run `roost vo recover authority.key` with the backup of its key',
  })
}

/** Returns whether a key may have joined under release 0.1, and may yet be enrolled; see `migrations/roster`. */
export function mayEnrol(view: RosterView, kind: Kind, key: PeerId): boolean {
  return view.standingOf(kind, key) === 'unknown' && view.trustsAuthority
}

/** Returns the error for a request that needs an admin. Its hint names the admins. */
export function notAdminError({ founding, admins, members }: RosterView): RoostError {
  if (!founding) return noRosterError()
  const names = new Set(admins.map(({ member = '' }) => members.get(member)?.name))
  return new RoostError('DENIED', 'only an admin can do this', {
    hint: `ask ${[...names].join(' or ') || 'an admin'}; with a recovery file, run \`roost vo recover FILE\``,
  })
}

/**
 * The requests that nodes keep and check again, each with how far its date may lie after its session's end. A new
 * publication is checked in no other way, so it gets no allowance for clock skew.
 */
const LASTING_ACTIONS: ReadonlyMap<string, number> = new Map([
  ['job.submit', STATEMENT_AHEAD_MS_MAX],
  ['job.serve', STATEMENT_AHEAD_MS_MAX],
  ['job.children', STATEMENT_AHEAD_MS_MAX],
  ['job.modify', STATEMENT_AHEAD_MS_MAX],
  ['job.update', STATEMENT_AHEAD_MS_MAX],
  [VOLUME_GRANT_ACTION, STATEMENT_AHEAD_MS_MAX],
  [PUBLISH_ACTION, 0],
])

/** Throws unless a key may sign for a member. What a job needs and was `stored` before a logout lasts 30 more days. */
export function requireSession(
  view: RosterView,
  { member, key, wallMs }: { readonly member: PeerId; readonly key: PeerId; readonly wallMs: number },
  stored?: Pick<Statement, 'action' | 'atMs'>,
): void {
  const session = view.sessionOf(member, key)
  if (session ? sessionState(session, wallMs) === 'active' : key === member) return
  const name = view.members.get(member)?.name ?? member
  const hint = 'log in with `roost vo login`'
  if (!session) throw new RoostError('CREDENTIAL_INVALID', `this key is not logged in as ${name}`, { hint })
  const endMs = view.endMsOf(session)
  if (
    stored &&
    stored.atMs <= endMs + (LASTING_ACTIONS.get(stored.action) ?? -Infinity) &&
    wallMs < endMs + CERTIFICATE_MS
  )
    return
  throw session.logout
    ? new RoostError('CREDENTIAL_REVOKED', `this session of ${name} has been logged out`, { hint })
    : new RoostError('CREDENTIAL_EXPIRED', `this session of ${name} expired at ${new Date(endMs).toISOString()}`, {
        hint,
      })
}

/** Throws `DENIED` if a member's volumes and jobs belong to someone else now. */
export function requireNotHandedOver({ handovers, members }: RosterView, member: PeerId): void {
  const handover = handovers.get(member)
  if (!handover) return
  const [name, heir] = [member, handover.heir].map((id) => members.get(id)?.name ?? id)
  throw new RoostError('DENIED', `${name}'s volumes and jobs have been handed to ${heir}`, {
    hint: `an admin can reverse that with \`roost vo handover --undo ${name}\``,
  })
}

/** Returns a member's handover if it has unfinished jobs, and their heir's jobs may still run. */
export function continuingHandover(view: RosterView, member: PeerId, wallMs: number): Handover | undefined {
  const handover = view.handovers.get(member)
  return handover?.jobs.size && wallMs < (view.removed.get(handover.heir) ?? Infinity) ? handover : undefined
}

/** Returns whether a node that was once admitted has lost its place in the grid. */
export function isNodeRemoved(view: RosterView, node: PeerId): boolean {
  return view.standingOf('node', node) !== 'active' && !mayEnrol(view, 'node', node)
}

/** Returns whether a removed member's running jobs may still continue. */
export function isDraining(view: RosterView, member: PeerId, wallMs: number): boolean {
  return wallMs < (view.removed.get(member) ?? 0)
}
