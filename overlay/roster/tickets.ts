import type { Crypto, PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { isProvenClaim } from './deputies.ts'
import type { Roster } from './roster.ts'
import { logOf, type ActOf, type RosterSigner } from './statement.ts'
import type { RosterTicket, RosterView } from './view.ts'
import { grantsAccess, memberNames } from '../vo/index.ts'

export type TicketState = 'open' | 'used' | 'expired' | 'cancelled'

export function ticketState({ isCancelled, admitted, uses, expiresAtMs }: RosterTicket, wallMs: number): TicketState {
  if (admitted.length >= uses) return 'used'
  if (isCancelled) return 'cancelled'
  return wallMs >= expiresAtMs ? 'expired' : 'open'
}

/** Throws `DENIED` unless a member may bring people, or machines that are not their own, into the grid. */
export function requireInviter(view: RosterView, key: PeerId): void {
  const member = view.memberOf(key)
  const groups = [...view.groups].flatMap(([group, members]) => (members.includes(member) ? group : []))
  if (view.roleOf(member) === 'admin' || grantsAccess(view.inviters, member, groups)) return
  const names = memberNames([...view.members.values()])
  const admins = [...new Set(view.admins.flatMap((admin) => admin.member ?? []))].map(names.short).join(' or ')
  throw new RoostError('DENIED', `${names.short(member)} may not invite others to this grid`, {
    hint: `ask ${admins} for a ticket, or to run \`roost vo inviters add ${names.typed(member)}\`; members add their own machines with \`roost invite --self\``,
  })
}

export interface Redeemer {
  readonly self: PeerId
  /** The node's own cryptography, with which it signs as a deputy. */
  readonly crypto: Pick<Crypto, 'sign' | 'verify'>
  /** The key that signs the tickets that this node issues. */
  readonly signer: RosterSigner
  readonly wallMs: number
  /** Throws if the grid policy forbids a ticket that is otherwise valid. */
  readonly authorize?: ((ticket: RosterTicket) => void) | undefined
}

/**
 * Admits a node with a ticket that this node issued or is a deputy for. A request without a `claim` must have shown the
 * secret. The count covers every admission that this node has learned of. The same node and user may repeat the
 * request, in case the reply was lost. Throws `TICKET_UNKNOWN`, `TICKET_USED`, `TICKET_CANCELLED`, `TICKET_EXPIRED`,
 * or `DENIED` if the member who asked for the ticket may no longer invite.
 */
export function redeemTicket(
  roster: Roster,
  request: Omit<ActOf<'admit'>, 'type'> & { readonly ticket: string },
  redeemer: Redeemer,
): RosterTicket {
  const { wallMs } = redeemer
  const { ticket, signer } = findTicket(roster, request, redeemer)
  const { user: applicant, ...admission } = request
  const { node } = admission
  if (admission.isGuest && ticket.role === 'node')
    throw new RoostError('USAGE', 'this ticket admits only a machine, and this one is already in the grid', {
      hint: 'ask for a ticket without `--role node`',
    })
  const user = ticket.role === 'node' ? undefined : applicant
  const isRetry =
    !roster.view.nodes.get(node)?.hasLeft &&
    ticket.admitted.some((earlier) => earlier.node === node && earlier.user?.id === user?.id)
  if (!isRetry && ticket.admitted.length >= ticket.uses) {
    const how = ticket.uses > 1 ? `${ticket.uses} times` : 'by another machine or user'
    throw new RoostError('TICKET_USED', `this ticket has already been used ${how}`)
  }
  if (ticket.isCancelled) throw new RoostError('TICKET_CANCELLED', 'this ticket has been cancelled')
  if (wallMs >= ticket.expiresAtMs)
    throw new RoostError(
      'TICKET_EXPIRED',
      `this ticket expired ${Math.ceil((wallMs - ticket.expiresAtMs) / 1000)} seconds ago by the inviter's clock`,
    )
  if (isRetry) return ticket
  requireInviter(roster.view, ticket.requester ?? ticket.issuer)
  redeemer.authorize?.(ticket)
  // Other nodes verify the claim and the consent, which name the user even if the ticket admits none.
  const owner = user ? { user } : applicant ? { claimant: applicant.id } : {}
  roster.append({ type: 'admit', ...admission, ...owner }, signer, wallMs)
  return ticket
}

function findTicket(
  { view }: Roster,
  request: Omit<ActOf<'admit'>, 'type'> & { readonly ticket: string },
  { self, crypto, signer }: Redeemer,
): { readonly ticket: RosterTicket; readonly signer: RosterSigner } {
  const isProven = (ticket: RosterTicket): boolean => isProvenClaim(request, ticket, self, crypto)
  const own = view.ticket(signer.id, request.ticket)
  if (own?.node === self && (request.claim === undefined || isProven(own))) return { ticket: own, signer }
  const ticket = view.tickets.find(
    (one) => one.ticket === request.ticket && one.deputies?.some(({ node }) => node === self) && isProven(one),
  )
  if (!ticket) throw new RoostError('TICKET_UNKNOWN', 'this ticket was not issued by this grid')
  if (!ticket.isCancelled && view.hasEnded(logOf(self, ticket.id)))
    throw new RoostError('NOT_ADMITTED', 'this node may no longer redeem the ticket')
  return { ticket, signer: { id: self, crypto, appointment: ticket.id } }
}
