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
  presentedCertificatesShape,
} from '../../overlay/index.ts'
import type { PeerId, Plain, Roster, RosterSigner } from '../../overlay/index.ts'
import type { Member, Trust } from '../../overlay/contract/index.ts'
import type { DataDirectory } from '../data/index.ts'
import { createCrypto, memberIdOf, removeMemberCertificate } from '../keys/index.ts'
import type { Key, User } from '../keys/index.ts'
import type { Certified } from './check.ts'
import { CertificateChecker } from './check.ts'
import { CredentialFiles } from './credential-files.ts'
import type { Credentials } from './credential-files.ts'
import { VoAdmin } from './admin.ts'
import { isLoginRequest, JoinService, LoginService, ticketKeysOf } from './joining/index.ts'
import { MemberDirectory } from './member-directory.ts'
import { OwnCertificates } from './own-certificates.ts'
import { RequestVerifier } from './request-verifier.ts'
import type { RosterFile } from './roster-file.ts'
import {
  isDraining,
  isNodeRemoved,
  mayEnrol,
  noRosterError,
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
  /** The key that founded the grid, on the machine that keeps it. Nothing depends on it afterwards. */
  authorityKey: Key | undefined
  /** The node that invited this one, with its addresses at that time. */
  readonly contact: { readonly peer: PeerId; readonly addresses: readonly string[] }

  readonly #parts: VoDependencies & { readonly wallMs: () => number }
  readonly #files: CredentialFiles
  readonly #signer: RosterSigner
  readonly #checker: CertificateChecker

  /** Use `createVo`, `loadVo` or `joinWithTicket` instead. */
  constructor(parts: VoDependencies, { credentials, checker, authorityKey, member, rosterFile }: VoState) {
    const { nodeKey, user, wallMs = Date.now, nowMs = () => performance.now() } = parts
    const files = (this.#files = new CredentialFiles(parts.data))
    const crypto = createCrypto(nodeKey)
    const signer = (this.#signer = signerOf(parts))
    const roster = (this.roster = rosterFile.roster)
    this.#parts = { ...parts, wallMs }
    this.#checker = checker
    this.authorityKey = authorityKey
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
      authority: checker.authority,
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
    })
    this.admission = {
      present: () => ({ certificates: [this.certificates.nodeCertificate], roster: roster.summary.digest }),
      check: (peer, presented) => this.#checkPeer(peer, presented),
      catchUp: async (peer, pull) => {
        if (roster.view.standingOf('node', peer) === 'revoked') return
        await pullRoster(roster, pull)
      },
      answerPull: (peer, request) => this.#answerPull(peer, request),
      join: (peer, request) => (isLoginRequest(request) ? logins : this.joins).answer(peer, request),
    }
    this.members = new MemberDirectory(roster)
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
      isNodeDead: (node) => roster.view.revocations.get(node)?.isDead === true,
    }
  }

  get fingerprint(): string {
    return this.#checker.authority.fingerprint
  }

  get name(): string {
    return this.#checker.authority.name
  }

  get isAuthority(): boolean {
    return this.authorityKey !== undefined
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

  /** Returns the members in the roster. */
  knownMembers(): Member[] {
    return [...this.roster.view.members.values()].map(({ id, name }) => ({ id, name }))
  }

  /** Throws if a member has been removed, unless their running jobs may still continue. */
  requireAccess(member: PeerId, resource?: { readonly type: string; readonly id: string }): void {
    const { view } = this.roster
    const wallMs = this.#parts.wallMs()
    const handover = resource?.type === 'Volume' && continuingHandover(view, member, wallMs)
    if (handover && handover.volumes.has(resource.id) && wallMs < handover.untilMs) return
    if (!isDraining(view, member, wallMs)) requireNotRemoved(view, member)
    if (!view.founding) throw noRosterError()
    if (!view.members.has(member) && !this.#mayAwaitEnrolment(member))
      throw new RoostError('NOT_MEMBER', `${member} is not a member of the grid`)
  }

  /** Issues a ticket that this node or its deputies redeem. Throws `DENIED` if the requester may not invite, `USAGE` or `BUSY`. */
  async issueTicket(of: TicketTerms): Promise<Invitation & { readonly statementId: string }> {
    const { uses = 1, role = 'member', labels = [], deputies = [], requester = this.trust.user ?? this.#signer.id } = of
    const { view } = this.roster
    const node = this.#parts.nodeKey.id
    if (!view.founding) throw noRosterError()
    requireStanding(view, 'node', node)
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
   * Leaves the grid by deleting the node's and the user's certificates. The authority's files are moved to `left/` in
   * the data directory instead. Do not use this object afterwards.
   */
  async leave(): Promise<void> {
    await this.rosterFile.close()
    if (this.isAuthority)
      await this.#files.archive(`${this.name}-${this.fingerprint.slice(0, 16)}-${this.#parts.wallMs()}`)
    else await this.#files.remove()
    if (this.#parts.user !== undefined) await removeMemberCertificate(this.#parts.user, this.fingerprint)
  }

  #checkPeer(peer: PeerId, presented: unknown): { untilMs: number } {
    const { certificates } = presentedCertificatesShape(presented, 'admission')
    if (certificates.length !== 1) throw new RoostError('CREDENTIAL_INVALID', 'expected exactly one certificate')
    const certified = this.#checker.check(certificates[0]!, { role: 'node', id: peer, wallMs: this.#parts.wallMs() })
    requireStanding(this.roster.view, 'node', peer)
    return { untilMs: certified.untilMs + CLOCK_TOLERANCE_MS }
  }

  #answerPull(peer: PeerId, request: unknown): Plain {
    const pull = rosterPullShape(request, 'pull')
    const { nodes, revocations } = this.roster.view
    const isOutsider = nodes.get(peer)?.hasLeft || (!nodes.has(peer) && !revocations.has(peer))
    return isOutsider ? { statements: [] } : rosterPage(this.roster, peer, pull)
  }

  /**
   * Returns whether a key may be that of a member who is not enrolled yet, and whose jobs still use volumes. Volume
   * requests carry no certificate, so a migrated grid allows for that until all certificates from before have expired.
   */
  #mayAwaitEnrolment(member: PeerId): boolean {
    const { view } = this.roster
    if (member === this.trust.user && !this.member) return false
    return mayEnrol(view, 'member', member) && this.#parts.wallMs() < (view.founding?.unlistedUntilMs ?? 0)
  }
}

/** The initial state of a `Vo`, already verified by its creator. */
export interface VoState {
  readonly credentials: Credentials
  readonly checker: CertificateChecker
  readonly authorityKey: Key | undefined
  readonly rosterFile: RosterFile
  readonly member: Certified | undefined
}

/** Returns the key that signs this node's tickets and admissions: its user's or, without a user, its own. */
export function signerOf({ user, nodeKey }: { readonly user?: User | undefined; readonly nodeKey: Key }): RosterSigner {
  return user ?? { id: nodeKey.id, crypto: createCrypto(nodeKey) }
}
