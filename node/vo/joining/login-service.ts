import { isProvenLogin, loginClaimShape, RoostError, sessionState, shape, ticketPeer } from '../../../overlay/index.ts'
import type { Crypto, KeyHolder, LoginClaim, PeerId, Plain, Ticket } from '../../../overlay/index.ts'
import type { Member } from '../../../overlay/contract/index.ts'
import { withSshKeys, type Key } from '../../keys/index.ts'
import { AttemptLimit } from './attempt-limit.ts'
import type { AuthorityCertificate } from '../check.ts'
import { firstPageOf } from './join-service.ts'
import { loginTicketSigner, withNodeProof, type PendingLogin } from './pending-login.ts'
import type { RosterFile } from '../roster-file.ts'
import { requireNotRemoved, requireNotRevoked } from '../standing.ts'

const requestShape = shape.record({ claim: loginClaimShape })
const replyShape = shape.record({ login: shape.record({ id: shape.peerId, name: shape.text(64) }) })

export interface LoginServiceDependencies {
  readonly self: PeerId
  /** Signs with the node's key. */
  readonly crypto: Crypto
  readonly authority: AuthorityCertificate
  readonly rosterFile: RosterFile
  readonly wallMs: () => number
  readonly nowMs: () => number
}

/** Witnesses logins. Like joins, they arrive over the join protocol, which is open to any peer. */
export class LoginService {
  readonly #parts: LoginServiceDependencies
  readonly #limit = new AttemptLimit()

  constructor(parts: LoginServiceDependencies) {
    this.#parts = parts
  }

  /** Handles the request of the node at which a user logs in. The same key may repeat it, in case the reply was lost. */
  async answer(peer: PeerId, value: unknown): Promise<Plain> {
    const { self, crypto, authority, rosterFile, wallMs, nowMs } = this.#parts
    const { roster } = rosterFile
    const { view } = roster
    this.#limit.take(peer, nowMs())
    const { claim } = requestShape(value, 'login request')
    requireNotRevoked(view, 'node', peer)
    const isListed = view.standingOf('node', peer) === 'active'
    if (claim.node !== peer || (!isListed && claim.nodeProof === undefined))
      throw new RoostError(
        'DENIED',
        'a login must come from the node that it names, which must be in the grid or join it',
      )
    const credential = this.#credentialOf(claim)
    const { member } = credential
    requireNotRemoved(view, member)
    const earlier = view.sessionOf(member, claim.key)
    if (earlier) requireRetry(earlier, claim, wallMs())
    else {
      requireUsable(credential, wallMs())
      roster.append({ type: 'login', ...claim, under: credential.id }, { id: self, crypto }, wallMs())
    }
    await rosterFile.save()
    return {
      authority: authority.certificate,
      roster: firstPageOf(roster, peer),
      labels: [],
      isMember: false,
      login: { id: member, name: view.members.get(member)?.name },
    }
  }

  #credentialOf(claim: LoginClaim): KeyHolder {
    const { self, crypto, authority, rosterFile, wallMs } = this.#parts
    const { view } = rosterFile.roster
    const matching = view.credentialsWith(claim.credential)
    const credential =
      matching.find((one) => sessionState(one, wallMs()) === 'active' && !view.removed.has(one.member)) ?? matching[0]
    if (credential?.act?.type !== 'credential')
      throw claim.credential.startsWith('SHA256:')
        ? new RoostError(
            'CREDENTIAL_INVALID',
            `the SSH key ${claim.credential} is not registered in grid ${authority.name}`,
            {
              hint: 'choose another with --ssh-key, or run `roost vo ssh-key add FILE` on a machine where you are logged in',
            },
          )
        : new RoostError('TICKET_UNKNOWN', `grid ${authority.name} does not know this login ticket`, {
            hint: NEW_TICKET,
          })
    if (isProvenLogin(claim, credential.act, self, { fingerprint: authority.fingerprint, crypto: withSshKeys(crypto) }))
      return credential
    throw new RoostError('SIGNATURE_INVALID', 'the login was not signed for this node and grid')
  }
}

const NEW_TICKET = 'run `roost invite --self` on a machine where you are logged in'

function requireRetry(earlier: KeyHolder, claim: LoginClaim, wallMs: number): void {
  if (earlier.act?.type !== 'login' || earlier.act.node !== claim.node || sessionState(earlier, wallMs) !== 'active')
    throw new RoostError('CONFLICT', 'an interrupted login has used up this key', { hint: 'run the command again' })
}

function requireUsable(credential: KeyHolder, wallMs: number): void {
  const { act, entries } = credential
  const state = sessionState(credential, wallMs)
  const options = { hint: NEW_TICKET }
  if (act?.type !== 'credential' || !act.ticket) {
    if (state === 'ended') throw new RoostError('CREDENTIAL_REVOKED', 'this SSH key has been removed', options)
    if (state === 'expired')
      throw new RoostError('CREDENTIAL_EXPIRED', 'this SSH key expired with the session that added it', options)
  }
  if (state === 'expired') throw new RoostError('TICKET_EXPIRED', 'this login ticket has expired', options)
  if (state === 'ended')
    throw entries.length > 0
      ? new RoostError('TICKET_USED', 'this login ticket has already been used', options)
      : new RoostError('TICKET_CANCELLED', 'this login ticket has been cancelled', options)
}

export function isLoginRequest(value: unknown): boolean {
  return (value as { readonly type?: unknown } | null | undefined)?.type === 'login'
}

/** Returns the member that a witness's reply names. */
export function memberInReply(reply: unknown): Member {
  return replyShape(reply, 'login reply').login
}

/** Returns whether a login ticket is only a grid's address, which has no secret and needs an SSH key. */
export function isGridAddress({ secret }: Ticket): boolean {
  return secret.every((byte) => byte === 0)
}

/** Builds the request with which a node joins the grid as the member who issued a login ticket. */
export async function loginRequestFor(
  ticket: Ticket,
  pending: PendingLogin,
  { nodeKey, nodeName = nodeKey.id }: { readonly nodeKey: Key; readonly nodeName?: string },
): Promise<Plain> {
  const saved = await pending.savedPermit()
  const permit = isGridAddress(ticket)
    ? saved
    : await pending.permit(loginTicketSigner(ticket.secret), ticketPeer(ticket), saved?.expiresAtMs)
  if (!permit)
    throw new RoostError('USAGE', "this is a grid's address, which needs an SSH key", {
      hint: 'use `roost vo login ADDRESS`',
    })
  return {
    type: 'login',
    claim: withNodeProof(pending.claim(permit, { id: nodeKey.id, name: nodeName }), ticket.fingerprint, nodeKey),
  }
}
