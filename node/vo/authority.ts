import { randomBytes, webcrypto } from 'node:crypto'
import { AUTHORITY_MS, CERTIFICATE_MS, roleUri, type Crypto, type RosterSigner } from '../../overlay/index.ts'
import { createCrypto, importPublicKey, peerIdOf } from '../keys/index.ts'
import type { Key } from '../keys/index.ts'
import { fingerprintOf, readAuthority } from './check.ts'
import type { AuthorityCertificate } from './check.ts'

/** The subject of a certificate. */
export interface Holder {
  readonly role: 'node' | 'member'
  /** The raw ed25519 public key, 32 bytes. */
  readonly publicKey: Uint8Array
  /** The member's name. Node certificates use the node's id. */
  readonly name?: string
}

/** A grid's certificate authority: its private key and self-signed certificate. */
export class Authority {
  readonly #key: Key
  readonly certificate: AuthorityCertificate

  constructor(key: Key, certificate: AuthorityCertificate) {
    this.#key = key
    this.certificate = certificate
  }

  /** Signs documents other than certificates, such as the policy. */
  get crypto(): Pick<Crypto, 'sign'> {
    return createCrypto(this.#key)
  }

  /** Issues a DER certificate that is valid for `CERTIFICATE_MS`, or until the authority expires if that is sooner. */
  issue(holder: Holder, { wallMs }: { readonly wallMs: number }): Promise<Uint8Array> {
    return issue(holder, { ...this.certificate, key: this.#key }, wallMs)
  }

  get signer(): RosterSigner {
    return { id: this.#key.id, crypto: this.crypto }
  }
}

/** Creates a certificate that its holder signs. Nodes accept it only while the roster lists the key. */
export function selfSign(
  key: Key,
  { role, name, wallMs }: { readonly role: Holder['role']; readonly name: string; readonly wallMs: number },
): Promise<Uint8Array> {
  return issue({ role, name, publicKey: key.publicKey }, { key, name, untilMs: Infinity }, wallMs)
}

async function issue(
  { role, publicKey, name }: Holder,
  issuer: { readonly key: Key; readonly name: string; readonly untilMs: number },
  wallMs: number,
): Promise<Uint8Array> {
  const id = peerIdOf(publicKey)
  const x509 = await loadX509()
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(),
      subject: [{ CN: [name ?? id] }],
      issuer: [{ CN: [issuer.name] }],
      notBefore: new Date(wallMs),
      notAfter: new Date(Math.min(wallMs + CERTIFICATE_MS, issuer.untilMs)),
      signingAlgorithm: 'Ed25519',
      signingKey: issuer.key.privateKey.toCryptoKey('Ed25519', false, ['sign']),
      publicKey: importPublicKey(publicKey).toCryptoKey('Ed25519', true, ['verify']),
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
        new x509.SubjectAlternativeNameExtension([{ type: 'url', value: roleUri(role, id) }]),
      ],
    },
    webcrypto,
  )
  return new Uint8Array(certificate.rawData)
}

/** Creates a new grid's authority with a self-signed certificate. */
export async function createAuthority(
  key: Key,
  { name, wallMs }: { name: string; wallMs: number },
): Promise<Authority> {
  const x509 = await loadX509()
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      serialNumber: serialNumber(),
      name: [{ CN: [name] }],
      notBefore: new Date(wallMs),
      notAfter: new Date(wallMs + AUTHORITY_MS),
      signingAlgorithm: 'Ed25519',
      keys: {
        privateKey: key.privateKey.toCryptoKey('Ed25519', false, ['sign']),
        publicKey: importPublicKey(key.publicKey).toCryptoKey('Ed25519', true, ['verify']),
      },
      extensions: [
        new x509.BasicConstraintsExtension(true, DELEGATION_DEPTH_MAX, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
        new x509.SubjectAlternativeNameExtension([
          { type: 'url', value: roleUri('authority', fingerprintOf(key.publicKey)) },
        ]),
      ],
    },
    webcrypto,
  )
  return new Authority(key, readAuthority(new Uint8Array(certificate.rawData), wallMs))
}

/**
 * The path length constraint in the authority's certificate, which allows one level of intermediate authorities. Nodes
 * currently accept only certificates issued directly by the root.
 */
const DELEGATION_DEPTH_MAX = 1

/**
 * Loads the X.509 library, which is needed only for issuing; verification uses node:crypto. Its dependency injection
 * needs a polyfill first. Callers pass WebCrypto explicitly, because libp2p's TLS replaces the library's global
 * provider.
 */
async function loadX509(): Promise<typeof import('@peculiar/x509')> {
  await import('reflect-metadata')
  return await import('@peculiar/x509')
}

/** Returns a positive, random 16-byte serial number. RFC 5280, section 4.1.2.2, allows up to 20 bytes. */
function serialNumber(): string {
  const bytes = randomBytes(16)
  bytes[0] = (bytes[0]! & 0x7f) | 0x40
  return bytes.toString('hex')
}
