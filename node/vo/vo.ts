import { randomBytes } from 'node:crypto'
import {
  CLOCK_TOLERANCE_MS,
  NonceCache,
  POSSESSION_CONTEXT,
  RoostError,
  STATEMENT_CONTEXT,
  TICKET_MS_DEFAULT,
  TICKET_MS_MAX,
  TICKET_SECRET_BYTES,
  formatTicket,
  parseJoinReply,
  parsePresented,
  parseSignedStatement,
  possession,
  renewAtMs,
  signPolicy,
  statementToSign,
} from '../../overlay/index.ts'
import type { SignedPolicy, Crypto, JoinReply, JoinRequest, PeerId, Plain, UserRequest } from '../../overlay/index.ts'
import type { Member, SignedStatement, Trust } from '../../overlay/contract/index.ts'
import type { DataDirectory } from '../data/index.ts'
import { createCrypto, loadMemberCertificate, removeMemberCertificate, storeMemberCertificate } from '../keys/index.ts'
import type { Key, User } from '../keys/index.ts'
import { Authority } from './authority.ts'
import type { Certified } from './check.ts'
import { CertificateChecker } from './check.ts'
import { CredentialFiles } from './credential-files.ts'
import type { Credentials } from './credential-files.ts'
import { JoinService } from './join-service.ts'
import { TicketStore } from './ticket-store.ts'

/** The daemon's resources that a `Vo` uses. */
export interface VoDependencies {
  readonly data: DataDirectory
  readonly nodeKey: Key
  /** The user who runs the daemon. A system service may have none. */
  readonly user?: User
  /** The wall clock in Unix milliseconds. Like `nowMs`, it defaults to the system's and is replaced in tests. */
  readonly wallMs?: () => number
  readonly nowMs?: () => number
}

/** The credential checks behind the connection gate, which treats their values as opaque. */
export interface Admission {
  /** Returns the credentials to present to a peer. */
  present(): Plain
  /**
   * Checks an authenticated peer's credentials and returns their expiry. For any input, it throws only
   * `MESSAGE_MALFORMED`, `CREDENTIAL_INVALID` or `CREDENTIAL_EXPIRED`.
   */
  check(peer: PeerId, presented: unknown): { readonly untilMs: number }
  /**
   * Handles a `JOIN_PROTOCOL` request from any peer. Throws the errors of `JoinService.answer`, or
   * `AUTHORITY_UNREACHABLE` if this node is not the authority.
   */
  join(peer: PeerId, request: unknown): Promise<Plain>
}

export interface Invitation {
  readonly ticket: string
  readonly expiresAtMs: number
}

const TICKETS = 'tickets'

/**
 * One node's membership in a virtual organisation. It verifies certificates and presents the node's own. On the
 * authority node it also issues tickets and certificates.
 */
export class Vo {
  readonly admission: Admission
  readonly trust: Trust
  /** The node that holds the authority. `authorityAddresses` are its addresses at the time this node joined. */
  readonly authorityPeer: PeerId
  readonly authorityAddresses: readonly string[]

  readonly #parts: Required<Omit<VoDependencies, 'user'>> & { readonly user: User | undefined }
  readonly #files: CredentialFiles
  readonly #crypto: Crypto
  readonly #checker: CertificateChecker
  readonly #nonces: NonceCache
  readonly #authority: Authority | undefined
  readonly #tickets: TicketStore
  /** Signed requests that have been verified. They are immutable and may be checked more than once. */
  readonly #verified = new WeakSet<SignedStatement>()
  #nodeCertificate: Uint8Array
  #node: Certified
  #member: Certified | undefined

  /** Use `createVo`, `loadVo` or `joinWithTicket` instead. */
  constructor(parts: VoDependencies, state: VoState) {
    const wallMs = parts.wallMs ?? Date.now
    const nowMs = parts.nowMs ?? (() => performance.now())
    this.#parts = { ...parts, wallMs, nowMs, user: parts.user }
    this.#files = new CredentialFiles(parts.data)
    this.#crypto = createCrypto(parts.nodeKey)
    this.#checker = state.checker
    this.#nonces = new NonceCache(wallMs())
    this.#authority = state.authority
    this.#tickets = new TicketStore(parts.data.store(TICKETS))
    this.#nodeCertificate = state.credentials.node
    this.#node = state.node
    this.#member = state.member
    this.authorityPeer = state.credentials.authorityPeer
    this.authorityAddresses = state.credentials.authorityAddresses
    this.admission = {
      present: () => ({ certificates: [this.#nodeCertificate] }),
      check: (peer, presented) => this.#checkPeer(peer, presented),
      join: this.#joinService(),
    }
    this.trust = {
      vo: this.fingerprint,
      user: parts.user?.id,
      check: (signed, action, { fresh }) => this.#checkStatement(signed, action, fresh),
    }
  }

  get fingerprint(): string {
    return this.#checker.authority.fingerprint
  }

  get name(): string {
    return this.#checker.authority.name
  }

  get isAuthority(): boolean {
    return this.#authority !== undefined
  }

  /** The authority's public key, encoded as a peer id. */
  get authorityId(): PeerId {
    return this.#checker.authority.id
  }

  /** The authority's certificate in DER. */
  get authorityCertificate(): Uint8Array {
    return this.#checker.authority.certificate
  }

  /** When this node's certificate expires, in Unix milliseconds. */
  get expiresAtMs(): number {
    return this.#node.untilMs
  }

  /** When the node's certificate or its user's is next due for renewal. */
  get renewAtMs(): number {
    return Math.min(renewAtMs(this.#node), this.#member ? renewAtMs(this.#member) : Number.POSITIVE_INFINITY)
  }

  /** The user who runs this node, if that user is a member. */
  get member(): Member | undefined {
    return this.#member && { id: this.#member.id, name: this.#member.name }
  }

  /** Returns the members whose certificates this daemon has verified since it started. */
  knownMembers(): Member[] {
    return this.#checker.members()
  }

  /**
   * Issues a single-use ticket with the authority's `addresses`, which must end in this node's peer id. Throws
   * `AUTHORITY_UNREACHABLE` if this node is not the authority, `USAGE` for an invalid lifetime or no addresses, or
   * `BUSY`.
   */
  async issueTicket(of: { readonly addresses: readonly string[]; readonly ttlMs?: number }): Promise<Invitation> {
    if (this.#authority === undefined) throw this.#notAuthorityError('issue tickets')
    const ttlMs = of.ttlMs ?? TICKET_MS_DEFAULT
    if (!(ttlMs >= 1000 && ttlMs <= TICKET_MS_MAX))
      throw new RoostError('USAGE', "a ticket's lifetime must be between 1 second and 30 days")
    const wallMs = this.#parts.wallMs()
    const expiresAtMs = Math.floor((wallMs + ttlMs) / 1000) * 1000
    const secret = Uint8Array.from(randomBytes(TICKET_SECRET_BYTES))
    const { name, fingerprint } = this
    const ticket = formatTicket({ name, fingerprint, secret, expiresAtMs, addresses: of.addresses })
    await this.#tickets.add(secret, { expiresAtMs, wallMs })
    return { ticket, expiresAtMs }
  }

  /** Signs a policy. Throws `DENIED` if this node is not the authority. */
  signPolicy(charter: Omit<SignedPolicy, 'signature'>): SignedPolicy {
    if (this.#authority !== undefined) return signPolicy(charter, this.#authority.crypto)
    throw new RoostError('DENIED', `the policy of ${this.name} can be set only on the authority node`, {
      hint: `run the command on the machine that created the grid; see \`roost node show ${this.authorityPeer}\``,
    })
  }

  /**
   * Renews the certificates if `renewAtMs` has passed, and returns whether it did. `request` sends a `JOIN_PROTOCOL`
   * request; the authority node renews locally. If renewal fails, its error is thrown and the current certificates stay
   * in use.
   */
  async renew(request: (peer: PeerId, request: Plain) => Promise<unknown>): Promise<boolean> {
    if (this.#parts.wallMs() < this.renewAtMs) return false
    const asked = await this.#renewal()
    const reply = parseJoinReply(
      this.#authority === undefined
        ? await request(this.authorityPeer, asked)
        : await this.admission.join(this.#parts.nodeKey.id, asked),
    )
    await this.#install(reply)
    return true
  }

  /**
   * Leaves the grid by deleting the node's and the user's certificates. The authority's files are moved to `left/` in
   * the data directory instead. Do not use this object afterwards.
   */
  async leave(): Promise<void> {
    if (this.isAuthority) {
      await this.#files.archive(`${this.name}-${this.fingerprint.slice(0, 16)}-${this.#parts.wallMs()}`)
      await this.#tickets.clear()
    } else await this.#files.remove()
    if (this.#parts.user !== undefined) await removeMemberCertificate(this.#parts.user, this.fingerprint)
  }

  #checkPeer(peer: PeerId, presented: unknown): { untilMs: number } {
    const { certificates } = parsePresented(presented)
    if (certificates.length !== 1)
      throw new RoostError('CREDENTIAL_INVALID', 'expected exactly one certificate, issued directly by the authority')
    const { untilMs } = this.#checker.check(certificates[0]!, { role: 'node', id: peer, wallMs: this.#parts.wallMs() })
    return { untilMs: untilMs + CLOCK_TOLERANCE_MS }
  }

  #checkStatement(value: SignedStatement, action: string, isFresh: boolean): Member {
    const signed = parseSignedStatement(value)
    const { statement, signer, certificate, signature } = signed
    const wallMs = this.#parts.wallMs()
    const { id, name } = this.#checker.check(certificate, { role: 'member', id: signer, wallMs })
    if (!this.#verified.has(value)) {
      if (!this.#crypto.verify(signer, STATEMENT_CONTEXT, statementToSign(this.fingerprint, statement), signature))
        throw new RoostError('SIGNATURE_INVALID', `the request was not signed by ${name} for this grid`)
      this.#verified.add(value)
    }
    if (statement.action !== action)
      throw new RoostError(
        'DENIED',
        `the request was signed for ${JSON.stringify(statement.action)}, not for ${JSON.stringify(action)}`,
      )
    if (isFresh) this.#nonces.take(signer, statement, wallMs)
    return { id, name }
  }

  #joinService(): Admission['join'] {
    if (this.#authority === undefined)
      return async () => {
        throw this.#notAuthorityError('admit new nodes')
      }
    const service = new JoinService({
      authority: this.#authority,
      checker: this.#checker,
      tickets: this.#tickets,
      crypto: this.#crypto,
      wallMs: this.#parts.wallMs,
      nowMs: this.#parts.nowMs,
    })
    return async (peer, request) => ({ ...(await service.answer(peer, request)) })
  }

  async #renewal(): Promise<Extract<JoinRequest, { type: 'renew' }>> {
    const { user, nodeKey } = this.#parts
    const { fingerprint } = this
    const asked = { type: 'renew' as const, fingerprint, certificate: this.#nodeCertificate }
    if (user === undefined || this.#member === undefined) return asked
    const certificate = loadMemberCertificate(user, fingerprint)
    if (certificate === undefined) return asked
    return {
      ...asked,
      user: { ...provenUser(user, { fingerprint, node: nodeKey.id, name: this.#member.name }), certificate },
    }
  }

  /** Verifies and saves new certificates, then starts using them. */
  async #install({ node, member }: JoinReply): Promise<void> {
    const wallMs = this.#parts.wallMs()
    const { nodeKey, user } = this.#parts
    const certified = this.#checker.check(node, { role: 'node', id: nodeKey.id, wallMs })
    if (member !== undefined && user !== undefined) {
      const asMember = this.#checker.check(member, { role: 'member', id: user.id, wallMs })
      await storeMemberCertificate(user, this.fingerprint, member)
      this.#member = asMember
    }
    await this.#files.storeNode(node)
    this.#nodeCertificate = node
    this.#node = certified
  }

  #notAuthorityError(action: string): RoostError {
    return new RoostError('AUTHORITY_UNREACHABLE', `only the authority node, ${this.authorityPeer}, can ${action}`, {
      data: { authorityPeer: this.authorityPeer },
      hint: 'send the request to that node',
    })
  }
}

/** The initial state of a `Vo`, already verified by its creator. */
export interface VoState {
  readonly credentials: Credentials
  readonly checker: CertificateChecker
  readonly authority: Authority | undefined
  readonly node: Certified
  readonly member: Certified | undefined
}

/** Returns the user's part of a join request, with a proof of possession of the user's key. */
export function provenUser(
  user: User,
  of: { readonly fingerprint: string; readonly node: PeerId; readonly name: string; readonly ticket?: Uint8Array },
): UserRequest {
  return { id: user.id, name: of.name, proof: user.crypto.sign(POSSESSION_CONTEXT, possession(of)) }
}
