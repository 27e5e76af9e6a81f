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
  JoinReply,
  JoinRequest,
  PeerId,
  Plain,
  RosterSigner,
  RosterTicket,
  UserRequest,
} from '../../../overlay/index.ts'
import { publicKeyOf, sha256 } from '../../keys/index.ts'
import { AttemptLimit } from './attempt-limit.ts'
import type { Authority } from '../authority.ts'
import type { CertificateChecker } from '../check.ts'
import type { RosterFile } from '../roster-file.ts'
import { requireNotRevoked, requireSession, requireStanding } from '../standing.ts'

/** How much of the roster a reply carries. The new node pulls the rest when it connects. */
export const FIRST_PAGE_BYTES = 32 * 1024

/** The keys for which certificates are wanted. */
export type Holders = { readonly node: PeerId; readonly member?: PeerId }

export interface JoinServiceDependencies {
  readonly self: PeerId
  /** This node's user, who signs admissions. */
  readonly signer: RosterSigner
  /** Returns the authority on the first machine. */
  readonly authority: () => Authority | undefined
  /** Fetches certificates from the first machine. Resolves to undefined if it is unavailable. */
  readonly askAuthority: ((holders: Holders) => Promise<JoinReply | undefined>) | undefined
  readonly checker: CertificateChecker
  readonly rosterFile: RosterFile
  readonly crypto: Pick<Crypto, 'sign' | 'verify'>
  readonly wallMs: () => number
  readonly nowMs: () => number
}

/**
 * The serving side of `/roost/join/2`, which is open to any peer. It adds a node to the roster in exchange for a ticket
 * secret or a certificate from the authority. The reply has certificates from the authority whenever that is
 * available, because daemons of the first release accept no others.
 */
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
   * proof of the user's key, `USAGE` for a bad user name, `CREDENTIAL_REVOKED`, and the errors of `redeemTicket` or, for
   * renewals, `CertificateChecker.check`.
   */
  async answer(peer: PeerId, value: unknown): Promise<Plain> {
    const { checker, rosterFile, authority, askAuthority } = this.#parts
    this.#limit.take(peer, this.#parts.nowMs())
    const request = parseJoinRequest(value)
    const { fingerprint, name, certificate } = checker.authority
    if (request.fingerprint !== fingerprint)
      throw request.type !== 'renew'
        ? new RoostError('TICKET_UNKNOWN', `this ticket is for another grid, not for ${name}`)
        : new RoostError('CREDENTIAL_INVALID', `this certificate is for another grid, not for ${name}`)
    keyOf(peer)
    const { member, labels } =
      request.type !== 'renew' ? this.#redeem(peer, request) : { member: this.#renew(peer, request), labels: [] }
    await rosterFile.save()
    const holders = { node: peer, ...(member && { member }) }
    const issued = authority() ? await this.certify(holders) : await askAuthority?.(holders)
    if (request.hasRoster) {
      const roster = rosterPage(rosterFile.roster, peer, { buckets: [], from: 0 }, FIRST_PAGE_BYTES)
      return { ...issued, authority: certificate, roster, labels, isMember: member !== undefined }
    }
    if (issued) return issued
    throw new RoostError(
      'AUTHORITY_UNREACHABLE',
      "this version of roost needs the grid's first machine, which is unavailable",
      {
        hint: 'upgrade roost on this machine and try again',
      },
    )
  }

  /** Issues certificates for keys that the roster lists. Throws `AUTHORITY_UNREACHABLE` except on the first machine. */
  async certify({ node, member }: Holders): Promise<JoinReply> {
    const { rosterFile } = this.#parts
    const authority = this.#parts.authority()
    if (!authority) throw new RoostError('AUTHORITY_UNREACHABLE', "this node does not hold the authority's key")
    const issue = (role: 'node' | 'member', id: PeerId): Promise<Uint8Array> => {
      const { view } = rosterFile.roster
      requireStanding(view, role, { id, isSelfSigned: true })
      const name = (role === 'member' && view.members.get(id)?.name) || id
      return authority.issue({ role, publicKey: keyOf(id), name }, { wallMs: this.#parts.wallMs() })
    }
    const reply = { authority: authority.certificate.certificate, node: await issue('node', node) }
    return member === undefined ? reply : { ...reply, member: await issue('member', member) }
  }

  /** Returns the member that was admitted with the node, if any, and the ticket's labels. */
  #redeem(
    peer: PeerId,
    request: Extract<JoinRequest, { type: 'redeem' | 'claim' }>,
  ): { member: PeerId | undefined; labels: readonly string[] } {
    const {
      self,
      signer,
      rosterFile: { roster },
    } = this.#parts
    const { user, hasRoster } = request
    const hash = request.type === 'claim' ? request.ticket : sha256(request.secret)
    const claim =
      request.type === 'claim' ? { claim: toBase64url(request.claim), ...(request.isGuest && { isGuest: true }) } : {}
    const ticket = toBase64url(hash)
    const terms = roster.view.ticket(signer.id, ticket)
    requireNotRevoked(roster.view, 'node', peer)
    if (user !== undefined) {
      this.#checkPossession(peer, user, hash)
      requireNotRevoked(roster.view, 'member', user.id)
      requireSession(roster.view, { member: user.id, key: user.id, wallMs: this.#parts.wallMs() })
    }
    if (!hasRoster && roster.view.hasLogins)
      throw new RoostError('USAGE', "this version of roost cannot verify the logins of this grid's members", {
        hint: 'upgrade roost on this machine and try again',
      })
    if (terms && !hasRoster && (terms.role === 'node' || terms.labels.length > 0))
      throw new RoostError('USAGE', "this version of roost cannot apply the ticket's role and labels", {
        hint: 'upgrade roost on this machine and try again',
      })
    const { role, labels } = redeemTicket(
      roster,
      { ...this.#admissionOf(peer, request, ticket), ticket, ...claim },
      { self, signer, authorize: this.authorizeTicket, crypto: this.#parts.crypto, wallMs: this.#parts.wallMs() },
    )
    return { member: role === 'member' ? user?.id : undefined, labels }
  }

  /** Checks the current certificates, and records holders that joined before the grid had a roster. */
  #renew(peer: PeerId, request: Extract<JoinRequest, { type: 'renew' }>): PeerId | undefined {
    const { certificate, user } = request
    const {
      authority,
      signer,
      rosterFile: { roster },
    } = this.#parts
    const { view } = roster
    this.#checkCurrent('node', peer, certificate)
    if (user !== undefined) {
      if (user.certificate === undefined)
        throw new RoostError('CREDENTIAL_INVALID', 'renewing a membership requires the current member certificate')
      if (this.#checkCurrent('member', user.id, user.certificate) !== user.name)
        throw new RoostError('CREDENTIAL_INVALID', 'a renewal cannot change the name of a member')
      this.#checkPossession(peer, user, undefined)
    }
    if (view.nodes.has(peer) && (user === undefined || view.members.has(user.id))) return user?.id
    if (!authority() && !view.mayInvite(signer.id)) throw new RoostError('DENIED', 'this node cannot admit others')
    roster.append(
      { type: 'admit', ...this.#admissionOf(peer, request) },
      authority()?.signer ?? signer,
      this.#parts.wallMs(),
    )
    return user?.id
  }

  /** Builds the admission that a node asks for. An invalid consent counts as none, which harms only that node. */
  #admissionOf(node: PeerId, { nodeName, user, consent }: JoinRequest, ticket?: string): Omit<ActOf<'admit'>, 'type'> {
    const { checker, crypto } = this.#parts
    const admission = { node, ...(ticket && { ticket }), ...(nodeName && { nodeName }), ...ownerOf(user) }
    const verifier = { fingerprint: checker.authority.fingerprint, crypto }
    return consent && isProvenConsent({ ...admission, consent }, verifier) ? { ...admission, consent } : admission
  }

  /** Returns the name in a certificate. It may have expired if the roster lists its holder. */
  #checkCurrent(role: 'node' | 'member', id: PeerId, certificate: Uint8Array): string {
    const {
      checker,
      rosterFile: {
        roster: { view },
      },
    } = this.#parts
    const certified = checker.checkHolder(certificate, { role, id })
    requireStanding(view, role, certified)
    if (view.standingOf(role, id) !== 'active') checker.check(certificate, { role, id, wallMs: this.#parts.wallMs() })
    return certified.name
  }

  #checkPossession(peer: PeerId, user: UserRequest, ticket: Uint8Array | undefined): void {
    if (!isMemberName(user.name)) throw new RoostError('USAGE', `invalid member name ${JSON.stringify(user.name)}`)
    const { fingerprint } = this.#parts.checker.authority
    const stated = possession({ fingerprint, node: peer, name: user.name, ...(ticket && { ticket }) })
    if (!this.#parts.crypto.verify(user.id, POSSESSION_CONTEXT, stated, user.proof))
      throw new RoostError('SIGNATURE_INVALID', "the request does not prove possession of the user's key")
  }
}

function ownerOf(user: UserRequest | undefined): Pick<ActOf<'admit'>, 'user'> {
  return user ? { user: { id: user.id, name: user.name, proof: toBase64url(user.proof) } } : {}
}

function keyOf(id: PeerId): Uint8Array {
  const publicKey = publicKeyOf(id)
  if (publicKey === undefined) throw new RoostError('CREDENTIAL_INVALID', `${id} is not the id of an ed25519 key`)
  return publicKey
}
