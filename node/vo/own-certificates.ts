import {
  Mutex,
  POSSESSION_CONTEXT,
  possession,
  renewAtMs,
  rosterJoinReplyShape,
  signConsent,
} from '../../overlay/index.ts'
import type { JoinRequest, PeerId, Roster, RosterJoinReply, UserRequest } from '../../overlay/index.ts'
import { createCrypto, loadMemberCertificate, storeMemberCertificate, type Key, type User } from '../keys/index.ts'
import { selfSign } from './authority.ts'
import type { CertificateChecker, Certified } from './check.ts'
import type { CredentialFiles } from './credential-files.ts'
import { requireNotRevoked } from './standing.ts'

/**
 * How long before expiry a node stops waiting for the authority and signs its own certificate. Doing so sooner would
 * cut it off from daemons of the first release during a short outage of the first machine.
 */
const SELF_SIGN_BEFORE_MS = 5 * 86_400_000

export interface OwnCertificatesDependencies {
  readonly nodeKey: Key
  readonly nodeName?: string
  readonly user: User | undefined
  readonly files: CredentialFiles
  readonly checker: CertificateChecker
  readonly roster: Roster
  readonly wallMs: () => number
}

/** The certificates of this node and its user, and their renewal. */
export class OwnCertificates {
  readonly #parts: OwnCertificatesDependencies
  readonly #mutex = new Mutex()
  nodeCertificate: Uint8Array
  node: Certified
  member: Certified | undefined

  constructor(parts: OwnCertificatesDependencies, nodeCertificate: Uint8Array, member: Certified | undefined) {
    this.#parts = parts
    this.nodeCertificate = nodeCertificate
    this.node = parts.checker.checkHolder(nodeCertificate, { role: 'node', id: parts.nodeKey.id })
    this.member = member
  }

  get renewAtMs(): number {
    return Math.min(renewAtMs(this.node), this.member ? renewAtMs(this.member) : Infinity)
  }

  /** Whether the grid has a roster that does not list this node or its user yet. A renewal adds them. */
  get isUnlisted(): boolean {
    const { view } = this.#parts.roster
    if (!view.founding) return false
    const isMemberUnlisted =
      this.member && view.standingOf('member', this.#parts.user?.member ?? this.member.id) === 'unknown'
    return isMemberUnlisted || view.standingOf('node', this.node.id) === 'unknown'
  }

  /** Renews through `ask` if that is due, or else from the roster, and returns whether a certificate changed. */
  async renew(ask: (request: JoinRequest) => Promise<unknown>): Promise<boolean> {
    const { roster, wallMs } = this.#parts
    requireNotRevoked(roster.view, 'node', this.node.id)
    // The authority never certifies a login's key: daemons of the first release would take it for another member.
    const isLogin = this.#parts.user?.member !== undefined
    const wantsAuthority =
      wallMs() >= this.renewAtMs || this.node.isSelfSigned || (this.member?.isSelfSigned && !isLogin)
    if (!this.isUnlisted && !(wantsAuthority && roster.view.trustsAuthority)) return this.renewFromRoster()
    const reply = await ask(this.#request()).catch((error: unknown) => {
      if (roster.view.standingOf('node', this.node.id) !== 'active') throw error
    })
    if (reply === undefined) return this.renewFromRoster()
    const issued = rosterJoinReplyShape(reply, 'join reply')
    roster.merge(issued.roster?.statements ?? [], 'unadmitted')
    const isRenewed = await this.#mutex.run(() => this.#install(issued))
    return (await this.renewFromRoster()) || isRenewed
  }

  /** Signs new certificates for the keys that the roster lists, if theirs are missing or running out. */
  renewFromRoster(): Promise<boolean> {
    return this.#mutex.run(async () => {
      const {
        roster: { view },
        nodeKey,
        user,
      } = this.#parts
      const wallMs = this.#parts.wallMs()
      const sign = (
        role: 'node' | 'member',
        key: Key,
        current: Certified | undefined,
      ): Promise<Uint8Array> | undefined => {
        const dueMs = !current ? 0 : current.isSelfSigned ? renewAtMs(current) : current.untilMs - SELF_SIGN_BEFORE_MS
        const holder = view.memberOf(key.id)
        if (wallMs < dueMs || view.standingOf(role, holder) !== 'active') return undefined
        return selfSign(key, { role, name: view.members.get(holder)?.name ?? key.id, wallMs })
      }
      const node = await sign('node', nodeKey, this.node)
      const member = user && (await sign('member', user.key, this.member))
      return this.#install({ ...(node && { node }), ...(member && { member }) })
    })
  }

  /** Switches to the certificate of the user's current key, after a login or logout. */
  reloadMember(): void {
    const { user, checker } = this.#parts
    const certificate = user && loadMemberCertificate(user, checker.authority.fingerprint)
    this.member = certificate && checker.checkHolder(certificate, { role: 'member', id: user.id })
  }

  #request(): JoinRequest {
    const { user, nodeKey, nodeName, checker } = this.#parts
    const { fingerprint } = checker.authority
    const request = {
      type: 'renew' as const,
      fingerprint,
      certificate: this.nodeCertificate,
      hasRoster: true,
      ...(nodeName && { nodeName }),
    }
    const certificate = user && loadMemberCertificate(user, fingerprint)
    const consentTo = (id: PeerId | undefined): string =>
      signConsent({ fingerprint, nodeName, user: id }, createCrypto(nodeKey))
    if (!user || !certificate || !this.member || user.member !== undefined)
      return this.isUnlisted ? { ...request, consent: consentTo(undefined) } : request
    return {
      ...request,
      ...(this.isUnlisted && { consent: consentTo(user.id) }),
      user: { ...provenUser(user, { fingerprint, node: nodeKey.id, name: this.member.name }), certificate },
    }
  }

  /** Verifies and saves new certificates, then starts using them. */
  async #install({ node, member }: Pick<RosterJoinReply, 'node' | 'member'>): Promise<boolean> {
    const { nodeKey, user, checker, files } = this.#parts
    const wallMs = this.#parts.wallMs()
    if (member && user) {
      const certified = checker.check(member, { role: 'member', id: user.id, wallMs })
      await storeMemberCertificate(user, checker.authority.fingerprint, member)
      this.member = certified
    }
    if (node) {
      const certified = checker.check(node, { role: 'node', id: nodeKey.id, wallMs })
      await files.storeNode(node)
      this.nodeCertificate = node
      this.node = certified
    }
    return node !== undefined || member !== undefined
  }
}

/** Returns the user's part of a join request, with a proof of possession of the user's key. */
export function provenUser(
  user: User,
  of: { readonly fingerprint: string; readonly node: PeerId; readonly name: string; readonly ticket?: Uint8Array },
): UserRequest {
  return { id: user.id, name: of.name, proof: user.crypto.sign(POSSESSION_CONTEXT, possession(of)) }
}
