import { Mutex, renewAtMs, type Roster } from '../../overlay/index.ts'
import { loadMemberCertificate, storeMemberCertificate, type Key, type User } from '../keys/index.ts'
import { selfSign } from './authority.ts'
import type { CertificateChecker, Certified } from './check.ts'
import type { CredentialFiles } from './credential-files.ts'

export interface OwnCertificatesDependencies {
  readonly nodeKey: Key
  readonly user: User | undefined
  readonly files: CredentialFiles
  readonly checker: CertificateChecker
  readonly roster: Roster
  readonly wallMs: () => number
}

/** The certificates of this node and its user, who sign and renew them alone. */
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

  /** Signs new certificates for the keys that the roster lists, if theirs are missing or due. Returns whether it did. */
  renew(): Promise<boolean> {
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
        const dueMs = current ? renewAtMs(current) : 0
        const holder = view.memberOf(key.id)
        if (wallMs < dueMs || view.standingOf(role, holder) !== 'active') return undefined
        return selfSign(key, { role, name: view.members.get(holder)?.name ?? key.id, wallMs })
      }
      const node = await sign('node', nodeKey, this.node)
      const member = user && (await sign('member', user.key, this.member))
      return this.#install(node, member)
    })
  }

  /** Switches to the certificate of the user's current key, after a login or logout. */
  reloadMember(): void {
    const { user, checker } = this.#parts
    const certificate = user && loadMemberCertificate(user, checker.authority.fingerprint)
    this.member = certificate && checker.checkHolder(certificate, { role: 'member', id: user.id })
  }

  /** Verifies and saves new certificates, then starts using them. */
  async #install(node: Uint8Array | undefined, member: Uint8Array | undefined): Promise<boolean> {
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
