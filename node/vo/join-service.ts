import { POSSESSION_CONTEXT, RoostError, isMemberName, parseJoinRequest, possession } from '../../overlay/index.ts'
import type { Crypto, JoinReply, JoinRequest, PeerId, UserRequest } from '../../overlay/index.ts'
import { publicKeyOf, sha256 } from '../keys/index.ts'
import { AttemptLimit } from './attempt-limit.ts'
import type { Authority } from './authority.ts'
import type { CertificateChecker } from './check.ts'
import type { TicketStore } from './ticket-store.ts'

export interface JoinServiceDependencies {
  readonly authority: Authority
  readonly checker: CertificateChecker
  readonly tickets: TicketStore
  readonly crypto: Pick<Crypto, 'verify'>
  readonly wallMs: () => number
  readonly nowMs: () => number
}

/**
 * The authority's side of `/roost/join/1`, which is open to any peer. It issues certificates in exchange for a ticket
 * secret or an unexpired certificate.
 */
export class JoinService {
  readonly #parts: JoinServiceDependencies
  readonly #limit = new AttemptLimit()

  constructor(parts: JoinServiceDependencies) {
    this.#parts = parts
  }

  /**
   * Handles a request from an authenticated peer. Throws `MESSAGE_MALFORMED`, `BUSY`, `SIGNATURE_INVALID` for a bad
   * proof of the user's key, `USAGE` for a bad user name, and the errors of `TicketStore.redeem` or, for renewals,
   * `CertificateChecker.check`.
   */
  async answer(peer: PeerId, value: unknown): Promise<JoinReply> {
    this.#limit.take(peer, this.#parts.nowMs())
    const request = parseJoinRequest(value)
    const { fingerprint, name } = this.#parts.authority.certificate
    if (request.fingerprint !== fingerprint)
      throw request.type === 'redeem'
        ? new RoostError('TICKET_UNKNOWN', `this ticket is for another grid, not for ${name}`)
        : new RoostError('CREDENTIAL_INVALID', `this certificate is for another grid, not for ${name}`)
    return request.type === 'redeem' ? await this.#redeem(peer, request) : await this.#renew(peer, request)
  }

  async #redeem(peer: PeerId, { secret, user }: Extract<JoinRequest, { type: 'redeem' }>): Promise<JoinReply> {
    if (user !== undefined) {
      if (!isMemberName(user.name)) throw new RoostError('USAGE', `invalid member name ${JSON.stringify(user.name)}`)
      this.#checkPossession(peer, user, sha256(secret))
    }
    await this.#parts.tickets.redeem(secret, { node: peer, user: user?.id }, { wallMs: this.#parts.wallMs() })
    return await this.#issue(peer, user)
  }

  /** Exchanges unexpired certificates for new ones with the same names. */
  async #renew(peer: PeerId, { certificate, user }: Extract<JoinRequest, { type: 'renew' }>): Promise<JoinReply> {
    const wallMs = this.#parts.wallMs()
    this.#parts.checker.check(certificate, { role: 'node', id: peer, wallMs })
    if (user === undefined) return await this.#issue(peer, undefined)
    if (user.certificate === undefined)
      throw new RoostError('CREDENTIAL_INVALID', 'renewing a membership requires the current member certificate')
    const member = this.#parts.checker.check(user.certificate, { role: 'member', id: user.id, wallMs })
    this.#checkPossession(peer, user, undefined)
    return await this.#issue(peer, { id: user.id, name: member.name })
  }

  #checkPossession(peer: PeerId, user: UserRequest, ticket: Uint8Array | undefined): void {
    const { fingerprint } = this.#parts.authority.certificate
    const stated = possession({ fingerprint, node: peer, name: user.name, ...(ticket && { ticket }) })
    if (!this.#parts.crypto.verify(user.id, POSSESSION_CONTEXT, stated, user.proof))
      throw new RoostError('SIGNATURE_INVALID', "the request does not prove possession of the user's key")
  }

  async #issue(peer: PeerId, user: { readonly id: PeerId; readonly name: string } | undefined): Promise<JoinReply> {
    const { authority } = this.#parts
    const wallMs = this.#parts.wallMs()
    const node = await authority.issue({ role: 'node', publicKey: keyOf(peer) }, { wallMs })
    const reply = { authority: authority.certificate.certificate, node }
    if (user === undefined) return reply
    const { id, name } = user
    return { ...reply, member: await authority.issue({ role: 'member', publicKey: keyOf(id), name }, { wallMs }) }
  }
}

function keyOf(id: PeerId): Uint8Array {
  const publicKey = publicKeyOf(id)
  if (publicKey === undefined) throw new RoostError('CREDENTIAL_INVALID', `${id} is not the id of an ed25519 key`)
  return publicKey
}
