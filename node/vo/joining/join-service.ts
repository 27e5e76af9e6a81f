import {
  POSSESSION_CONTEXT,
  RoostError,
  isMemberName,
  isProvenConsent,
  parseJoinRequest,
  possession,
  redeemTicket,
  rosterPage,
  toBase64url,
} from '../../../overlay/index.ts'
import type {
  ActOf,
  Crypto,
  JoinApplication,
  JoinReply,
  PeerId,
  Roster,
  RosterSigner,
  RosterTicket,
  UserRequest,
} from '../../../overlay/index.ts'
import { publicKeyOf, sha256 } from '../../keys/index.ts'
import { AttemptLimit } from './attempt-limit.ts'
import type { AuthorityCertificate } from '../check.ts'
import type { RosterFile } from '../roster-file.ts'
import { requireNotRevoked, requireSession } from '../standing.ts'

/** How much of the roster a reply carries. The new node pulls the rest when it connects. */
const FIRST_PAGE_BYTES = 32 * 1024

export interface JoinServiceDependencies {
  readonly self: PeerId
  /** This node's user, who signs admissions. */
  readonly signer: RosterSigner
  readonly authority: AuthorityCertificate
  readonly rosterFile: RosterFile
  readonly crypto: Pick<Crypto, 'sign' | 'verify'>
  readonly wallMs: () => number
  readonly nowMs: () => number
}

/** The serving side of the join protocol, which is open to any peer. It adds a node to the roster in exchange for a ticket. */
export class JoinService {
  /** Throws if the grid policy forbids a ticket. The policy sets it when it is loaded. */
  authorizeTicket: ((ticket: RosterTicket) => void) | undefined
  readonly #parts: JoinServiceDependencies
  readonly #limit = new AttemptLimit()

  constructor(parts: JoinServiceDependencies) {
    this.#parts = parts
  }

  /**
   * Handles a request from an authenticated peer. Throws `MESSAGE_MALFORMED`, `BUSY`, `SIGNATURE_INVALID` for a bad
   * proof of the user's key, `USAGE` for a bad user name, `CREDENTIAL_REVOKED`, and the errors of `redeemTicket`.
   */
  async answer(peer: PeerId, value: unknown): Promise<JoinReply> {
    const { self, signer, authority, rosterFile, crypto, wallMs, nowMs } = this.#parts
    const { roster } = rosterFile
    this.#limit.take(peer, nowMs())
    const request = parseJoinRequest(value)
    if (request.fingerprint !== authority.fingerprint)
      throw new RoostError('TICKET_UNKNOWN', `this ticket is for another grid, not for ${authority.name}`)
    const { user } = request
    const hash = request.type === 'claim' ? request.ticket : sha256(request.secret)
    const claim =
      request.type === 'claim' ? { claim: toBase64url(request.claim), ...(request.isGuest && { isGuest: true }) } : {}
    requireNotRevoked(roster.view, 'node', peer)
    const admission = admissionOf(peer, request, { crypto, ticket: hash })
    if (user !== undefined) {
      requireNotRevoked(roster.view, 'member', user.id)
      requireSession(roster.view, { member: user.id, key: user.id, wallMs: wallMs() })
    }
    const { role, labels } = redeemTicket(
      roster,
      { ...admission, ticket: toBase64url(hash), ...claim },
      { self, signer, authorize: this.authorizeTicket, crypto, wallMs: wallMs() },
    )
    await rosterFile.save()
    const isMember = role === 'member' && user !== undefined
    return { authority: authority.certificate, roster: firstPageOf(roster, peer), labels, isMember }
  }
}

/** Returns the part of the roster that goes into the reply to a join. */
export function firstPageOf(roster: Roster, peer: PeerId): JoinReply['roster'] {
  return rosterPage(roster, peer, { buckets: [], from: 0 }, FIRST_PAGE_BYTES)
}

/**
 * Builds the admission that a node asks for, after the caller has checked the application's fingerprint. `ticket` is the
 * hash of the ticket's secret. Throws if the user's proof or name is bad. An invalid consent counts as none, which harms
 * only that node.
 */
export function admissionOf(
  node: PeerId,
  { fingerprint, nodeName, user, consent }: JoinApplication,
  { crypto, ticket }: { readonly crypto: Pick<Crypto, 'verify'>; readonly ticket?: Uint8Array },
): Omit<ActOf<'admit'>, 'type'> {
  if (!publicKeyOf(node)) throw new RoostError('CREDENTIAL_INVALID', `${node} is not the id of an ed25519 key`)
  if (user) {
    if (!isMemberName(user.name)) throw new RoostError('USAGE', `invalid member name ${JSON.stringify(user.name)}`)
    const stated = possession({ fingerprint, node, name: user.name, ...(ticket && { ticket }) })
    if (!crypto.verify(user.id, POSSESSION_CONTEXT, stated, user.proof))
      throw new RoostError('SIGNATURE_INVALID', "the request does not prove possession of the user's key")
  }
  const admission = {
    node,
    ...(ticket && { ticket: toBase64url(ticket) }),
    ...(nodeName && { nodeName }),
    ...ownerOf(user),
  }
  const isProven = consent !== undefined && isProvenConsent({ ...admission, consent }, { fingerprint, crypto })
  return isProven ? { ...admission, consent } : admission
}

function ownerOf(user: UserRequest | undefined): Pick<ActOf<'admit'>, 'user'> {
  return user ? { user: { id: user.id, name: user.name, proof: toBase64url(user.proof) } } : {}
}
