import {
  asRoostError,
  possession,
  POSSESSION_CONTEXT,
  RoostError,
  signConsent,
  TICKET_CLAIM_CONTEXT,
  ticketClaim,
  ticketEndorsement,
  ticketPeer,
  toBase64url,
} from '../../../overlay/index.ts'
import type {
  ActOf,
  RosterView,
  ErrorCode,
  JoinApplication,
  JoinRequest,
  PeerId,
  Plain,
  Ticket,
  TicketContact,
} from '../../../overlay/index.ts'
import { createCrypto, deriveKey, sha256, type Key, type User } from '../../keys/index.ts'

/** The errors that are about one node rather than the ticket, so that the next node may do better. */
const NODE_FAILURES: ReadonlySet<ErrorCode> = new Set([
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
  'PROTOCOL_UNKNOWN',
  'PROTOCOL_MISMATCH',
  'NOT_ADMITTED',
  'TICKET_UNKNOWN',
  'BUSY',
  'DISK_FULL',
] as const)

export interface Applicant {
  readonly node: PeerId
  /** Absent for a guest, who cannot speak for the node. */
  readonly nodeKey?: Key
  readonly nodeName: string | undefined
  readonly user: User | undefined
  readonly userName: string
  /** Whether the request passes through another user's daemon, which must not see the secret. */
  readonly isGuest?: boolean
}

/** Derives the key with which a ticket's holder signs claims. The roster's hash of the secret does not reveal it. */
function claimKeyOf(secret: Uint8Array): Key {
  return deriveKey(TICKET_CLAIM_CONTEXT, secret)
}

/** Returns the fields of a `ticket` statement that say who can present the ticket, and to whom. */
export function ticketKeysOf(
  secret: Uint8Array,
  signer: PeerId,
  deputies: readonly TicketContact[],
  { nodes }: Pick<RosterView, 'nodes'>,
): Pick<ActOf<'ticket'>, 'ticket' | 'key' | 'endorsement' | 'deputies'> {
  const key = claimKeyOf(secret)
  return {
    ticket: toBase64url(sha256(secret)),
    key: key.id,
    endorsement: toBase64url(createCrypto(key).sign(TICKET_CLAIM_CONTEXT, ticketEndorsement(signer))),
    deputies: deputies.map(({ peer }) => ({
      node: peer,
      owners: [...(nodes.get(peer)?.owners ?? [])].filter((owner) => owner !== undefined),
    })),
  }
}

/**
 * Presents a ticket to the node that issued it or, failing that, to each deputy. All holders use the same order, so one
 * node counts the uses for as long as they can reach it.
 */
export async function requestAdmission(
  ticket: Ticket,
  applicant: Applicant,
  send: (addresses: readonly string[], request: Plain) => Promise<unknown>,
): Promise<{ readonly contact: TicketContact; readonly reply: unknown }> {
  const { addresses, secret, deputies = [] } = ticket
  const issuer = addresses.length > 0 ? [{ peer: ticketPeer(ticket), addresses }] : []
  const failures: RoostError[] = []
  for (const contact of [...issuer, ...deputies]) {
    // The issuer gets the secret itself, because a ticket that release 0.1 stored has no key for claims.
    const request =
      applicant.isGuest || deputies.includes(contact)
        ? claimOf(ticket, applicant, contact.peer)
        : { type: 'redeem', secret, ...applicationOf(applicant, ticket) }
    try {
      return { contact, reply: await send(contact.addresses, request) }
    } catch (thrown) {
      if (deputies.length === 0 || !NODE_FAILURES.has(asRoostError(thrown).code)) throw thrown
      failures.push(asRoostError(thrown))
    }
  }
  throw (
    failures.find(({ code }) => code !== 'PEER_UNREACHABLE') ??
    new RoostError('PEER_UNREACHABLE', failures.map(({ message }) => message).join('; '), {
      cause: new AggregateError(failures),
      hint: 'check that one of these machines is up and that no firewall blocks it, or ask for a new ticket',
    })
  )
}

/** Builds a request that proves possession of a ticket to one node without revealing the secret. */
export function claimOf(ticket: Ticket, applicant: Applicant, redeemer: PeerId): JoinRequest {
  const claim = createCrypto(claimKeyOf(ticket.secret)).sign(TICKET_CLAIM_CONTEXT, ticketClaim(redeemer, applicant))
  return { type: 'claim', ticket: sha256(ticket.secret), claim, ...applicationOf(applicant, ticket) }
}

/** Builds the node's consent and the user's proof of possession, which are bound to a grid and to the ticket, if any. */
export function applicationOf(
  { node, nodeKey, nodeName, user, userName: name }: Applicant,
  { fingerprint, secret }: { readonly fingerprint: string; readonly secret?: Uint8Array },
): JoinApplication {
  const ticket = secret && sha256(secret)
  const terms = { fingerprint, nodeName, user: user?.id, ticket: ticket && toBase64url(ticket) }
  const stated = possession({ fingerprint, node, name, ...(ticket && { ticket }) })
  return {
    fingerprint,
    ...(nodeKey && { consent: signConsent(terms, createCrypto(nodeKey)) }),
    ...(nodeName && { nodeName }),
    ...(user && { user: { id: user.id, name, proof: user.crypto.sign(POSSESSION_CONTEXT, stated) } }),
  }
}
