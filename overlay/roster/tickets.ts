import type { PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import type { Roster } from './roster.ts'
import type { ActOf, RosterSigner } from './statement.ts'
import type { RosterTicket } from './view.ts'

export type TicketState = 'open' | 'used' | 'expired' | 'cancelled'

export function ticketState({ isCancelled, admitted, uses, expiresAtMs }: RosterTicket, wallMs: number): TicketState {
  if (admitted.length >= uses) return 'used'
  if (isCancelled) return 'cancelled'
  return wallMs >= expiresAtMs ? 'expired' : 'open'
}

/**
 * Admits a node with a ticket that `signer` issued on the node `self`. No other node redeems that ticket, so its count
 * is exact even during a partition. The same node and user may repeat the request, in case the reply was lost. Throws
 * `TICKET_UNKNOWN`, `TICKET_USED`, `TICKET_CANCELLED` or `TICKET_EXPIRED`.
 */
export function redeemTicket(
  roster: Roster,
  request: Omit<ActOf<'admit'>, 'type'> & { readonly ticket: string },
  { self, signer, wallMs }: { readonly self: PeerId; readonly signer: RosterSigner; readonly wallMs: number },
): RosterTicket {
  const ticket = roster.view.ticket(signer.id, request.ticket)
  if (ticket?.node !== self) throw new RoostError('TICKET_UNKNOWN', 'this ticket was not issued by this grid')
  const { user: applicant, ...admission } = request
  const { node } = admission
  const user = ticket.role === 'node' ? undefined : applicant
  const isRetry = ticket.admitted.some((earlier) => earlier.node === node && earlier.user?.id === user?.id)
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
  if (!isRetry) roster.append({ type: 'admit', ...admission, ...(user && { user }) }, signer, wallMs)
  return ticket
}
