import { readFile, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  CLAIM_CONTEXT,
  claimToSign,
  LOGIN_CONTEXT,
  loginPermitShape,
  permitToSign,
  toBase64url,
} from '../../../overlay/index.ts'
import type { LoginClaim, LoginPermit, PeerId, Plain } from '../../../overlay/index.ts'
import type { Member } from '../../../overlay/contract/index.ts'
import { syncDirectory, writeFileAtomic } from '../../data/index.ts'
import {
  createCrypto,
  deriveKey,
  loginDirectory,
  MEMBER_FILE,
  openUser,
  storeMemberCertificate,
  type Key,
  type User,
} from '../../keys/index.ts'
import { selfSign } from '../authority.ts'
import { systemUserName } from '../names.ts'

const PERMIT_FILE = 'permit.json'

/** Signs a value with a credential, and returns the credential's public name with the signature in base64url. */
export type CredentialSigner = (
  context: string,
  value: Plain,
) => Promise<{ readonly key: string; readonly proof: string }>

/** Returns the signer that a login ticket's secret derives. */
export function loginTicketSigner(secret: Uint8Array): CredentialSigner {
  const key = deriveKey(LOGIN_CONTEXT, secret)
  return async (context, value) => ({ key: key.id, proof: toBase64url(createCrypto(key).sign(context, value)) })
}

/**
 * A new key that is about to log in. It is kept on disk, so that a retry after a lost reply does not need a second
 * ticket, and so that a daemon can use a permit for which the CLI has asked for a passphrase.
 */
export class PendingLogin {
  readonly #user: User
  readonly #fingerprint: string
  readonly #destination: string

  private constructor(user: User, fingerprint: string, destination: string) {
    this.#user = user
    this.#fingerprint = fingerprint
    this.#destination = destination
  }

  static async open(userDir: string, fingerprint: string): Promise<PendingLogin> {
    const destination = loginDirectory(userDir, fingerprint)
    return new PendingLogin(await openUser(`${destination}.pending`), fingerprint, destination)
  }

  get key(): PeerId {
    return this.#user.id
  }

  /** Lets a credential sign the key, and saves the result. */
  async permit(sign: CredentialSigner, witness: PeerId, expiresAtMs?: number): Promise<LoginPermit> {
    const terms = { key: this.key, ...(expiresAtMs !== undefined && { expiresAtMs }) }
    const { key: credential, proof } = await sign(LOGIN_CONTEXT, permitToSign(this.#fingerprint, witness, terms))
    const permit = { ...terms, credential, proof }
    await writeFileAtomic(join(this.#user.directory, PERMIT_FILE), JSON.stringify(permit))
    return permit
  }

  /** Returns the result of the last `permit`, if it is readable. */
  savedPermit(): Promise<LoginPermit | undefined> {
    return readFile(join(this.#user.directory, PERMIT_FILE), 'utf8')
      .then((text) => loginPermitShape(JSON.parse(text), PERMIT_FILE))
      .catch(() => undefined)
  }

  claim(permit: LoginPermit, node: { readonly id: PeerId; readonly name: string }): LoginClaim {
    const claim = { ...permit, node: node.id, nodeName: node.name, account: systemUserName() }
    return {
      ...claim,
      keyProof: toBase64url(this.#user.crypto.sign(CLAIM_CONTEXT, claimToSign(this.#fingerprint, claim))),
    }
  }

  /** Makes the key the user's identity in the grid, in place of any earlier login. */
  async complete({ id, name }: Member, wallMs: number): Promise<void> {
    const { key, directory } = this.#user
    await storeMemberCertificate(this.#user, this.#fingerprint, await selfSign(key, { role: 'member', name, wallMs }))
    await writeFileAtomic(join(directory, MEMBER_FILE), `${id}\n`)
    await rm(join(directory, PERMIT_FILE), { force: true })
    await rm(this.#destination, { recursive: true, force: true })
    await rename(directory, this.#destination)
    await syncDirectory(dirname(directory))
  }

  /** Deletes the key, so that the next attempt uses a new one. */
  discard(): Promise<void> {
    return rm(this.#user.directory, { recursive: true, force: true })
  }
}

/** Adds a node's consent to have the member as an owner. */
export function withNodeProof(claim: LoginClaim, fingerprint: string, nodeKey: Key): LoginClaim {
  return {
    ...claim,
    nodeProof: toBase64url(createCrypto(nodeKey).sign(CLAIM_CONTEXT, claimToSign(fingerprint, claim))),
  }
}
