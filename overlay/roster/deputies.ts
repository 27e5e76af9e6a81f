import type { Crypto, PeerId, Plain } from '../env/index.ts'
import { fromBase64url } from '../vo/index.ts'
import { logOf, type ActOf, type RosterEntry } from './statement.ts'

/**
 * A ticket names a few nodes, its deputies, that redeem it if the issuing node is unreachable. A deputy signs
 * admissions with its node key, in a log of its own for that ticket. Each admission includes a claim: a signature by
 * the key that the ticket's secret derives. So a deputy cannot admit anyone without the ticket, which it never sees,
 * and the ticket's holder cannot get round its expiry or its count without a deputy.
 */

export const TICKET_CLAIM_CONTEXT = 'roost/ticket/claim/1'

type Claim = Pick<ActOf<'admit'>, 'node' | 'claim' | 'claimant'> & {
  readonly user?: { readonly id: PeerId } | undefined
}

/** Returns the value that a ticket's key signs. It is valid at one redeeming node, for one new node and its user. */
export function ticketClaim(redeemer: PeerId, { node, user, claimant }: Claim): Plain {
  return [redeemer, node, user?.id ?? claimant ?? null]
}

export function isProvenClaim(
  admission: Claim,
  { key }: ActOf<'ticket'>,
  redeemer: PeerId,
  crypto: Pick<Crypto, 'verify'>,
): boolean {
  const signature = fromBase64url(admission.claim ?? '')
  if (key === undefined || !signature?.length) return false
  return crypto.verify(key, TICKET_CLAIM_CONTEXT, ticketClaim(redeemer, admission), signature)
}

/** Returns the value with which a ticket's key endorses its issuer, so that no other member can list the same key. */
export function ticketEndorsement(issuer: PeerId): Plain {
  return [issuer]
}

/** Checks the signatures by a ticket's key in a statement. `opener` is the statement that opened its log, if any. */
export function hasTicketProofs(
  { act, statement }: RosterEntry,
  opener: RosterEntry | undefined,
  crypto: Pick<Crypto, 'verify'>,
): boolean {
  // A statement of an unknown kind is passed on, and never obeyed.
  if (!act) return true
  const ticket = opener?.act
  if (ticket?.type === 'ticket')
    return (
      act.type === 'admit' &&
      act.ticket === ticket.ticket &&
      (ticket.role === 'member' || !act.user) &&
      isProvenClaim(act, ticket, statement.signer, crypto)
    )
  if (act.type !== 'ticket' || act.key === undefined) return true
  const signature = fromBase64url(act.endorsement ?? '') ?? new Uint8Array()
  return crypto.verify(act.key, TICKET_CLAIM_CONTEXT, ticketEndorsement(statement.signer), signature)
}

export interface DeputyLog {
  readonly log: string
  /** The keys on whose behalf the ticket admits, including the node that issued it. */
  readonly issuers: readonly PeerId[]
  /** The deputy and its owners. */
  readonly holders: readonly PeerId[]
}

/** Returns the logs that a `ticket` statement opens. A removal of any of a log's keys cuts it. */
export function deputyLogsOf({ id, act, statement }: RosterEntry): DeputyLog[] {
  if (act?.type !== 'ticket') return []
  const issuers = [statement.signer, act.requester ?? statement.signer, act.node]
  return (act.deputies ?? []).map(({ node, owners }) => ({ log: logOf(node, id), issuers, holders: [node, ...owners] }))
}
