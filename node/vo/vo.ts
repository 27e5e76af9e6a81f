import { randomBytes } from 'node:crypto'
import {
  CLOCK_TOLERANCE_MS,
  TICKET_USES_MAX,
  pullRoster,
  rosterPage,
  rosterPullShape,
  sessionState,
  ticketState,
  type TicketContact,
  requireInviter,
  RoostError,
  TICKET_MS_DEFAULT,
  TICKET_MS_MAX,
  TICKET_SECRET_BYTES,
  formatTicket,
  parsePresented,
  signPolicy,
} from '../../overlay/index.ts'
import type { SignedPolicy, JoinReply, PeerId, Plain, Roster, RosterSigner } from '../../overlay/index.ts'
import type { Member, Trust } from '../../overlay/contract/index.ts'
import type { DataDirectory } from '../data/index.ts'
import { createCrypto, memberIdOf, removeMemberCertificate } from '../keys/index.ts'
import type { Key, User } from '../keys/index.ts'
import { Authority } from './authority.ts'
import type { Certified } from './check.ts'
import { CertificateChecker } from './check.ts'
import { CredentialFiles } from './credential-files.ts'
import type { Credentials } from './credential-files.ts'
import { VoAdmin } from './admin.ts'
import { foundRoster, RELEASED_TICKETS } from './founding.ts'
import { isLoginRequest, JoinService, LoginService, ticketKeysOf, type Holders } from './joining/index.ts'
import { MemberDirectory } from './member-directory.ts'
import { OwnCertificates } from './own-certificates.ts'
import { RequestVerifier } from './request-verifier.ts'
import type { RosterFile } from './roster-file.ts'
import {
  isDraining,
  isNodeRemoved,
  requireNotRemoved,
  requireSession,
  requireStanding,
  continuingHandover,
} from './standing.ts'

/** The daemon's resources that a `Vo` uses. */
export interface VoDependencies {
  readonly data: DataDirectory
  readonly nodeKey: Key
  readonly nodeName?: string
  /** The user who runs the daemon. A system service may have none. */
  readonly user?: User
  /** The wall clock in Unix milliseconds. Like `nowMs`, it defaults to the system's and is replaced in tests. */
  readonly wallMs?: () => number
  readonly nowMs?: () => number
  /** Fetches certificates for a joining node from the first machine. Resolves to undefined if it is unavailable. */
  readonly askAuthority?: (holders: Holders) => Promise<JoinReply | undefined>
}

/** The credential checks behind the connection gate, which treats their values as opaque. */
export interface Admission {
  /** Returns the credentials to present to a peer. */
  present(): Plain
  /**
   * Checks an authenticated peer's credentials and returns their expiry. For any input, it throws only
   * `MESSAGE_MALFORMED`, `CREDENTIAL_INVALID`, `CREDENTIAL_EXPIRED` or `CREDENTIAL_REVOKED`.
   */
  check(peer: PeerId, presented: unknown): { readonly untilMs: number }
  /** Merges the roster of a peer that is not admitted yet, unless the peer is revoked. Rejects with the errors of `pull`. */
  catchUp(peer: PeerId, pull: (request: Plain) => Promise<unknown>): Promise<void>
  /** Answers a peer's `catchUp`. A peer that was never in the grid gets an empty page. */
  answerPull(peer: PeerId, request: unknown): Plain
  /** Handles a `JOIN_PROTOCOL` request from any peer. Throws the errors of `JoinService.answer`. */
  join(peer: PeerId, request: unknown): Promise<Plain>
}

export interface Invitation {
  readonly ticket: string
  readonly expiresAtMs: number
}

export interface TicketTerms {
  /** This node's addresses, each ending in its peer id. */
  readonly addresses: readonly string[]
  /** The nodes that redeem the ticket while this one is unreachable. */
  readonly deputies?: readonly TicketContact[]
  readonly ttlMs?: number
  readonly uses?: number
  readonly role?: 'member' | 'node'
  readonly labels?: readonly string[]
  /** The member who asked for the ticket. Default: this node's user. */
  readonly requester?: PeerId
  /** The key with which the requester asked. Its logout cancels the ticket. */
  readonly session?: PeerId
}

/** The most open tickets per node. Issuing more fails with `BUSY`. */
export const TICKET_COUNT_MAX = 1_000

/** One node's membership in a virtual organisation. It checks peers and requests against the roster, and issues tickets. */
export class Vo {
  readonly admission: Admission
  readonly trust: Trust
  readonly members: MemberDirectory
  readonly admin: VoAdmin
  readonly certificates: OwnCertificates
  readonly joins: JoinService
  readonly user: User | undefined
  readonly rosterFile: RosterFile
  readonly roster: Roster
  /** The node that invited this one, with its addresses at that time. */
  readonly contact: { readonly peer: PeerId; readonly addresses: readonly string[] }

  readonly #parts: VoDependencies & { readonly wallMs: () => number }
  readonly #files: CredentialFiles
  readonly #signer: RosterSigner
  readonly #checker: CertificateChecker
  #authority: Authority | undefined

  /** Use `createVo`, `loadVo` or `joinWithTicket` instead. */
  constructor(parts: VoDependencies, { credentials, checker, authority, member, rosterFile }: VoState) {
    const { nodeKey, user, askAuthority, wallMs = Date.now, nowMs = () => performance.now() } = parts
    const files = (this.#files = new CredentialFiles(parts.data))
    const crypto = createCrypto(nodeKey)
    const signer = (this.#signer = signerOf(parts))
    const roster = (this.roster = rosterFile.roster)
    this.#parts = { ...parts, wallMs }
    this.#checker = checker
    this.#authority = authority
    this.rosterFile = rosterFile
    this.contact = { peer: credentials.authorityPeer, addresses: credentials.authorityAddresses }
    this.admin = new VoAdmin({ self: nodeKey.id, user, files, rosterFile, wallMs })
    this.certificates = new OwnCertificates(
      { ...parts, user, files, checker, roster, wallMs },
      credentials.node,
      member,
    )
    this.joins = new JoinService({
      self: nodeKey.id,
      signer,
      authority: () => this.#authority,
      askAuthority,
      checker,
      rosterFile,
      crypto,
      wallMs,
      nowMs,
    })
    this.user = user
    const logins = new LoginService({
      self: nodeKey.id,
      crypto,
      authority: checker.authority,
      rosterFile,
      wallMs,
      nowMs,
      certify: async (node) => (authority ? this.joins.certify({ node }) : askAuthority?.({ node })),
    })
    this.admission = {
      present: () => ({ certificates: [this.certificates.nodeCertificate], roster: roster.summary.digest }),
      check: (peer, presented) => this.#checkPeer(peer, presented),
      catchUp: async (peer, pull) => {
        if (roster.view.standingOf('node', peer) === 'revoked') return
        await pullRoster(roster, (request) => pull({ ...request, certificates: [this.certificates.nodeCertificate] }))
      },
      answerPull: (peer, request) => this.#answerPull(peer, request),
      join: (peer, request) => (isLoginRequest(request) ? logins : this.joins).answer(peer, request),
    }
    this.members = new MemberDirectory(roster, () => this.knownMembers())
    const requests = new RequestVerifier({ roster, checker, crypto, wallMs })
    this.trust = {
      members: this.members,
      vo: this.fingerprint,
      get user() {
        const session = user && roster.view.sessionOf(memberIdOf(user), user.id)
        return user && (!session || sessionState(session, wallMs()) === 'active') ? memberIdOf(user) : undefined
      },
      requireSession: (member, key, stored) => requireSession(roster.view, { member, key, wallMs: wallMs() }, stored),
      check: (signed, action, { fresh, job }) => requests.check(signed, action, fresh, job),
      expiryOf: (signed) => requests.expiryOf(signed),
      checkLasting: (signed, action) => requests.checkLasting(signed, action),
      isAdminKey: (member, key) => roster.view.admins.some((one) => one.member === member && one.key === key),
      removed: () => roster.view.removed,
      handovers: () => roster.view.handovers,
      isNodeRemoved: (node) => isNodeRemoved(roster.view, node),
    }
  }

  /** The first machine. Until the grid has a roster, it is the only one that invites. */
  get authorityPeer(): PeerId {
    return this.roster.view.founding?.node ?? this.contact.peer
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

  /** When the authority's certificate expires, and with it all others, in Unix milliseconds. */
  get gridExpiresAtMs(): number {
    return this.#checker.authority.untilMs
  }

  /** When this node's certificate expires, in Unix milliseconds. */
  get expiresAtMs(): number {
    return this.certificates.node.untilMs
  }

  /** The user who runs this node, if that user is a member. */
  get member(): Member | undefined {
    const { member } = this.certificates
    const id = this.trust.user
    return member && id !== undefined
      ? {
          id,
          name: this.roster.view.members.get(id)?.name ?? member.name,
          ...(id !== member.id && { login: member.id }),
        }
      : undefined
  }

  /** Returns the members in the roster, and any others whose certificates this daemon has verified since it started. */
  knownMembers(): Member[] {
    const { members } = this.roster.view
    const unlisted = this.#checker.members().filter(({ id }) => !members.has(id))
    return [...members.values(), ...unlisted].map(({ id, name }) => ({ id, name }))
  }

  /** Throws if a member has been removed, unless their running jobs may still continue. */
  requireAccess(member: PeerId, resource?: { readonly type: string; readonly id: string }): void {
    const { view } = this.roster
    const wallMs = this.#parts.wallMs()
    const handover = resource?.type === 'Volume' && continuingHandover(view, member, wallMs)
    if (handover && handover.volumes.has(resource.id) && wallMs < handover.untilMs) return
    if (!isDraining(view, member, wallMs)) requireNotRemoved(view, member)
    if (!view.members.has(member) && !this.#mayBeUnlisted(member))
      throw new RoostError('NOT_MEMBER', `${member} is not a member of the grid`)
  }

  /** Issues a ticket that this node or its deputies redeem. Throws `DENIED` if the requester may not invite, `USAGE` or `BUSY`. */
  async issueTicket(of: TicketTerms): Promise<Invitation & { readonly statementId: string }> {
    const { uses = 1, role = 'member', labels = [], deputies = [], requester = this.trust.user ?? this.#signer.id } = of
    const { view } = this.roster
    const node = this.#parts.nodeKey.id
    requireStanding(view, 'node', this.certificates.node)
    if (!view.mayInvite(this.#signer.id) || view.hasEnded(this.#signer.id))
      throw new RoostError('DENIED', 'this machine cannot issue tickets', {
        hint: "run `roost invite` on a member's machine",
      })
    requireInviter(view, requester)
    if (!(Number.isInteger(uses) && uses >= 1 && uses <= TICKET_USES_MAX))
      throw new RoostError('USAGE', `a ticket must have 1 to ${TICKET_USES_MAX} uses`)
    const ttlMs = of.ttlMs ?? TICKET_MS_DEFAULT
    if (!(ttlMs >= 1000 && ttlMs <= TICKET_MS_MAX))
      throw new RoostError('USAGE', "a ticket's lifetime must be between 1 second and 30 days")
    const wallMs = this.#parts.wallMs()
    const expiresAtMs = Math.floor((wallMs + ttlMs) / 1000) * 1000
    const secret = Uint8Array.from(randomBytes(TICKET_SECRET_BYTES))
    const { name, fingerprint } = this
    const ticket = formatTicket({ name, fingerprint, secret, expiresAtMs, addresses: of.addresses, deputies })
    if (
      view.tickets.filter((one) => one.node === node && ticketState(one, wallMs) === 'open').length >= TICKET_COUNT_MAX
    )
      throw new RoostError('BUSY', `the limit of ${TICKET_COUNT_MAX} open tickets has been reached`, {
        hint: 'cancel some with `roost vo tickets cancel`; one ticket can admit many machines with --uses',
      })
    const terms = {
      node,
      role,
      uses,
      expiresAtMs,
      labels,
      ...(requester !== this.#signer.id && { requester }),
      ...(of.session && of.session !== this.#signer.id && { session: of.session }),
    }
    const keys = ticketKeysOf(secret, this.#signer.id, deputies, view)
    const statementId = this.roster.append({ type: 'ticket', ...keys, ...terms }, this.#signer, wallMs)
    await this.rosterFile.save()
    return { ticket, expiresAtMs, statementId }
  }

  /**
   * Migrates a grid of the first release whose first machine is lost. This node takes that machine's place, and its
   * user becomes the admin. Throws `CONFLICT` if the grid already has a roster.
   */
  async adoptAuthority(key: Key, name: string): Promise<void> {
    const { data, nodeKey, nodeName, wallMs } = this.#parts
    if (this.roster.view.founding || this.#authority)
      throw new RoostError(
        'CONFLICT',
        "this is the authority's key, which makes an admin only in a grid that has never had one",
        {
          hint: 'ask an admin, or use a file from `roost vo backup`; invitations and renewals work without either',
        },
      )
    const authority = (this.#authority = new Authority(key, this.#checker.authority))
    try {
      await this.#files.storeAuthorityKey(key)
      const founding = { data, authority, founder: this.#signer, name, node: nodeKey.id, nodeName }
      await foundRoster(this.roster, { ...founding, isNew: false, wallMs: wallMs() })
    } catch (error) {
      this.#authority = undefined
      throw error
    }
    await this.rosterFile.save()
  }

  /** Signs a policy for daemons of the first release. Returns undefined except on the first machine. */
  signPolicy(charter: Omit<SignedPolicy, 'signature'>): SignedPolicy | undefined {
    return this.#authority && signPolicy(charter, this.#authority.crypto)
  }

  /**
   * Renews the certificates if that is due, and returns whether it did. `request` sends a `JOIN_PROTOCOL` request to
   * the first machine. Its failure is thrown only if the roster does not list this node.
   */
  renew(request: (peer: PeerId, request: Plain) => Promise<unknown>): Promise<boolean> {
    return this.certificates.renew((asked) =>
      this.isAuthority ? this.joins.answer(this.#parts.nodeKey.id, asked) : request(this.authorityPeer, asked),
    )
  }

  /**
   * Leaves the grid by deleting the node's and the user's certificates. The authority's files are moved to `left/` in
   * the data directory instead. Do not use this object afterwards.
   */
  async leave(): Promise<void> {
    await this.rosterFile.close()
    if (this.isAuthority) {
      await this.#files.archive(`${this.name}-${this.fingerprint.slice(0, 16)}-${this.#parts.wallMs()}`)
      await this.#parts.data.store(RELEASED_TICKETS).clear()
    } else await this.#files.remove()
    if (this.#parts.user !== undefined) await removeMemberCertificate(this.#parts.user, this.fingerprint)
  }

  #checkPeer(peer: PeerId, presented: unknown): { untilMs: number } {
    const { certificates } = parsePresented(presented)
    if (certificates.length !== 1) throw new RoostError('CREDENTIAL_INVALID', 'expected exactly one certificate')
    const certified = this.#checker.check(certificates[0]!, { role: 'node', id: peer, wallMs: this.#parts.wallMs() })
    requireStanding(this.roster.view, 'node', certified)
    return { untilMs: certified.untilMs + CLOCK_TOLERANCE_MS }
  }

  #answerPull(peer: PeerId, request: unknown): Plain {
    const pull = rosterPullShape(request, 'pull')
    const { nodes, revocations } = this.roster.view
    try {
      if (nodes.get(peer)?.hasLeft || (!nodes.has(peer) && !revocations.has(peer))) this.#checkPeer(peer, request)
    } catch {
      return { statements: [] }
    }
    return rosterPage(this.roster, peer, pull)
  }

  /**
   * Returns whether a key that the roster does not list may be a member's. Volume requests carry no certificate, so a
   * migrated grid must allow for that until every member from the first release has renewed or expired.
   */
  #mayBeUnlisted(member: PeerId): boolean {
    const { founding, trustsAuthority } = this.roster.view
    if (!trustsAuthority || (member === this.trust.user && !this.member)) return false
    const isMigrating = !founding || this.#parts.wallMs() < (founding.unlistedUntilMs ?? 0)
    return isMigrating || this.#checker.members().some(({ id }) => id === member)
  }
}

/** The initial state of a `Vo`, already verified by its creator. */
export interface VoState {
  readonly credentials: Credentials
  readonly checker: CertificateChecker
  readonly authority: Authority | undefined
  readonly rosterFile: RosterFile
  readonly member: Certified | undefined
}

/** Returns the key that signs this node's tickets and admissions: its user's or, without a user, its own. */
export function signerOf({ user, nodeKey }: VoDependencies): RosterSigner {
  return user ?? { id: nodeKey.id, crypto: createCrypto(nodeKey) }
}
