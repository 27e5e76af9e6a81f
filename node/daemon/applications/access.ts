import type { SignedStatement, Trust } from '../../../overlay/contract/index.ts'
import {
  EVERYONE,
  grantsAccess,
  GUEST_ACTION,
  guestBodyShape,
  memberNames,
  RoostError,
  sessionState,
  type AccessList,
  type PeerId,
  type Roster,
} from '../../../overlay/index.ts'

/** The members who may connect to a publication. */
export interface Audience {
  readonly name: string
  /** The member who published it, or whose job did. Absent if it is the node's, and so that of the node's user. */
  readonly owner: string | undefined
  readonly allow: AccessList
  /** Whether it is a copy of a service, whose job has the list. */
  readonly isCopy: boolean
}

/** The node at the other end of a tunnel, with the signed header of the guest for whom it connects, if any. */
export interface Visitor {
  readonly peer: PeerId
  readonly guest?: SignedStatement | undefined
}

export interface AccessDependencies {
  readonly self: PeerId
  readonly roster: Pick<Roster, 'view'>
  readonly trust: Pick<Trust, 'user' | 'check' | 'members'>
}

/** Throws `DENIED` unless a visitor may connect to a publication of this node. The error says what to ask for. */
export function requireAllowed(parts: AccessDependencies, visitor: Visitor, audience: Audience): void {
  const { self, roster, trust } = parts
  const { name, owner = trust.user, allow } = audience
  const members = membersOf(parts, visitor).filter((member) => !roster.view.removed.has(member))
  const owners = owner === undefined ? [] : [owner, roster.view.handovers.get(owner)?.heir]
  const isAllowed = (member: string): boolean =>
    owners.includes(member) || grantsAccess(allow, member, trust.members?.get(member)?.groups)
  const isOwnMachine = audience.owner === undefined && visitor.peer === self && !visitor.guest
  if (isOwnMachine || allow.includes(EVERYONE) || members.some(isAllowed)) return
  const names = memberNames([...roster.view.members.values()])
  const whom = owner === undefined ? `whoever runs ${roster.view.nodes.get(self)?.name ?? self}` : names.short(owner)
  const flag = `--allow ${members[0] === undefined ? EVERYONE : names.typed(members[0])}`
  throw new RoostError('DENIED', `${name} belongs to ${whom}, who has not shared it with you`, {
    hint: audience.isCopy
      ? `ask ${whom} to submit the service again with \`${flag}\``
      : `ask ${whom} to add \`${flag}\` to their \`roost app publish ${name}\` command, and repeat it`,
    data: { isPrivate: true },
  })
}

/** Returns whether an error, possibly from another node, came from `requireAllowed`. */
export function isPrivate(thrown: unknown): boolean {
  return thrown instanceof RoostError && thrown.data?.['isPrivate'] === true
}

/** Returns the guest, or else those who are logged in at the node. A node stays listed as its owner's after a logout. */
function membersOf({ self, roster: { view }, trust }: AccessDependencies, { peer, guest }: Visitor): string[] {
  if (guest) {
    const { id } = trust.check(guest, GUEST_ACTION, { fresh: false })
    if (guestBodyShape(guest.statement.body, 'body').node === peer) return [id]
    throw new RoostError('DENIED', "the guest's signature is for another node")
  }
  if (peer === self) return trust.user === undefined ? [] : [trust.user]
  const isLoggedIn = (member: string): boolean =>
    view.sessionsAt(member, peer).some((session) => sessionState(session, Date.now()) === 'active')
  return [...(view.nodes.get(peer)?.owners ?? [])].filter((owner) => owner !== undefined).filter(isLoggedIn)
}
