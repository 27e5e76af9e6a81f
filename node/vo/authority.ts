import { randomBytes, webcrypto } from 'node:crypto'
import { AUTHORITY_MS, CERTIFICATE_MS, roleUri } from '../../overlay/index.ts'
import { importPublicKey } from '../keys/index.ts'
import type { Key } from '../keys/index.ts'
import { fingerprintOf, readAuthority } from './check.ts'
import type { AuthorityCertificate } from './check.ts'

/**
 * Creates a DER certificate that its holder signs, valid for `CERTIFICATE_MS`. Nodes accept it only while the roster
 * lists the key. `name` is the member's name or the node's id.
 */
export async function selfSign(
  { id, privateKey, publicKey }: Key,
  { role, name, wallMs }: { readonly role: 'node' | 'member'; readonly name: string; readonly wallMs: number },
): Promise<Uint8Array> {
  const x509 = await loadX509()
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(),
      subject: [{ CN: [name] }],
      issuer: [{ CN: [name] }],
      notBefore: new Date(wallMs),
      notAfter: new Date(wallMs + CERTIFICATE_MS),
      signingAlgorithm: 'Ed25519',
      signingKey: privateKey.toCryptoKey('Ed25519', false, ['sign']),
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

/** Creates the self-signed certificate of a new grid's authority, which gives the grid its name and fingerprint. */
export async function createAuthority(
  key: Key,
  { name, wallMs }: { name: string; wallMs: number },
): Promise<AuthorityCertificate> {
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
        new x509.BasicConstraintsExtension(true, 0, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
        new x509.SubjectAlternativeNameExtension([
          { type: 'url', value: roleUri('authority', fingerprintOf(key.publicKey)) },
        ]),
      ],
    },
    webcrypto,
  )
  return readAuthority(new Uint8Array(certificate.rawData), wallMs)
}

/**
 * Loads the X.509 library, which is needed only for signing; verification uses node:crypto. Its dependency injection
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
