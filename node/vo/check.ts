import { X509Certificate } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import {
  BoundedMap,
  CERTIFICATE_BYTES_MAX,
  CERTIFICATE_MS,
  CLOCK_TOLERANCE_MS,
  RoostError,
  isVoName,
  roleUri,
} from '../../overlay/index.ts'
import type { PeerId, Role } from '../../overlay/index.ts'
import { peerIdOf, rawPublicKey, sha256, spkiOf } from '../keys/index.ts'
import { profileViolation } from './certificate-profile.ts'

/** The verified contents of a certificate. */
export interface Certified {
  /** The subject's public key, encoded as a peer id. */
  readonly id: PeerId
  /** The member's name, or a node's id. */
  readonly name: string
  readonly role: Role
  /** False for a stored certificate that the authority issued, as it did up to release 0.4. */
  readonly isSelfSigned: boolean
  readonly fromMs: number
  readonly untilMs: number
}

/** The contents of an authority's self-signed certificate. */
export interface AuthorityCertificate {
  /** The authority's public key, encoded as a peer id. */
  readonly id: PeerId
  readonly fingerprint: string
  /** The grid's name. */
  readonly name: string
  readonly certificate: Uint8Array
  readonly publicKey: KeyObject
  readonly fromMs: number
  readonly untilMs: number
}

/** The size of the cache of verified certificates. Checking a cached certificate costs one hash. */
const CHECKED_COUNT_MAX = 4_096

/**
 * Verifies, synchronously, that certificates were signed by their holders or by the grid's authority. That proves no
 * membership: pass each result to `requireStanding`. Parsing uses OpenSSL through node:crypto. The parts that OpenSSL
 * does not validate, namely the subject alternative name and trailing bytes, must match exactly what roost would write,
 * so unusual encodings are rejected without being interpreted.
 */
export class CertificateChecker {
  readonly authority: AuthorityCertificate
  readonly #checked = new BoundedMap<string, Certified>(CHECKED_COUNT_MAX)

  constructor(authority: AuthorityCertificate) {
    this.authority = authority
  }

  /**
   * Verifies a certificate's issuer, role, key and validity period, and returns its contents. For any input, it throws
   * only `CREDENTIAL_INVALID` or, if expiry is the only problem, `CREDENTIAL_EXPIRED`.
   */
  check(certificate: Uint8Array, of: { readonly role: Role; readonly id: PeerId; readonly wallMs: number }): Certified {
    const certified = this.checkHolder(certificate, of)
    checkTime(certified, of.wallMs)
    return certified
  }

  /**
   * Verifies issuer, role and key, but not the validity period. It is for this node's own certificates, which may
   * expire while it is down.
   */
  checkHolder(certificate: Uint8Array, of: { readonly role: Role; readonly id: PeerId }): Certified {
    const certified = this.#signed(certificate)
    if (certified.role !== of.role)
      throw invalid(`expected a ${of.role} certificate, got a ${certified.role} certificate`)
    if (certified.id !== of.id) throw invalid(`this certificate belongs to ${certified.id}, not to ${of.id}`)
    return certified
  }

  /** Verifies the signature and returns the contents, ignoring the validity period. */
  #signed(certificate: Uint8Array): Certified {
    if (certificate.length > CERTIFICATE_BYTES_MAX)
      throw invalid(`the certificate exceeds the limit of ${CERTIFICATE_BYTES_MAX} bytes`)
    const hash = Buffer.from(sha256(certificate)).toString('latin1')
    const known = this.#checked.use(hash)
    if (known !== undefined) return known
    const certified = readable(certificate, (x509) => this.#read(x509))
    this.#checked.renew(hash, certified)
    return certified
  }

  #read(x509: X509Certificate): Certified {
    const isSelfSigned = !x509.verify(this.authority.publicKey)
    if (isSelfSigned && !x509.verify(x509.publicKey))
      throw invalid(`the certificate was not issued by grid ${this.authority.name}`)
    if (x509.ca) throw invalid('only the authority may have a CA certificate')
    const id = peerIdOf(ed25519KeyOf(x509))
    const role = (['node', 'member'] as const).find((one) => x509.subjectAltName === `URI:${roleUri(one, id)}`)
    if (role === undefined) throw invalid("the certificate's subject alternative name does not match its key")
    const violation = profileViolation(x509)
    if (violation) throw invalid(`the certificate has ${violation}`)
    const { fromMs, untilMs } = validityOf(x509)
    if (isSelfSigned && untilMs - fromMs > CERTIFICATE_MS)
      throw invalid('a self-signed certificate may last at most 30 days')
    return {
      id,
      role,
      name: commonName(x509),
      fromMs,
      untilMs: Math.min(untilMs, this.authority.untilMs),
      isSelfSigned,
    }
  }
}

/**
 * Parses an authority's certificate, which must be self-signed and currently valid. Throws the same errors as
 * `CertificateChecker.check`.
 */
export function readAuthority(certificate: Uint8Array, wallMs: number): AuthorityCertificate {
  const authority = readable(certificate, (x509) => {
    const raw = ed25519KeyOf(x509)
    const fingerprint = fingerprintOf(raw)
    const publicKey = x509.publicKey
    if (!x509.verify(publicKey)) throw invalid("the authority's certificate is not self-signed")
    if (!x509.ca || x509.subjectAltName !== `URI:${roleUri('authority', fingerprint)}`)
      throw invalid('not an authority certificate')
    const name = commonName(x509)
    if (!isVoName(name)) throw invalid("the authority's certificate has an invalid grid name")
    return { id: peerIdOf(raw), fingerprint, name, certificate, publicKey, ...validityOf(x509) }
  })
  checkTime(authority, wallMs)
  return authority
}

/** Returns the SHA-256 of an ed25519 key's DER SubjectPublicKeyInfo, as 64 hexadecimal digits. */
export function fingerprintOf(rawPublicKey: Uint8Array): string {
  return Buffer.from(sha256(spkiOf(rawPublicKey))).toString('hex')
}

/** Parses a certificate and passes it to `read`. Any OpenSSL error becomes `CREDENTIAL_INVALID`. */
function readable<Result>(certificate: Uint8Array, read: (x509: X509Certificate) => Result): Result {
  try {
    const x509 = new X509Certificate(certificate)
    // OpenSSL also accepts PEM and trailing bytes, but each certificate must have exactly one encoding.
    if (!x509.raw.equals(certificate)) throw invalid('expected exactly one DER-encoded certificate')
    return read(x509)
  } catch (error) {
    throw error instanceof RoostError ? error : invalid('cannot parse the certificate', error)
  }
}

function ed25519KeyOf(x509: X509Certificate): Uint8Array {
  const raw = rawPublicKey(x509.publicKey)
  if (raw === undefined) throw invalid("the certificate's key is not an ed25519 key")
  return raw
}

function validityOf(x509: X509Certificate): { fromMs: number; untilMs: number } {
  const validity = { fromMs: x509.validFromDate.getTime(), untilMs: x509.validToDate.getTime() }
  if (!(validity.fromMs < validity.untilMs)) throw invalid("the certificate's validity period is empty")
  return validity
}

function checkTime({ fromMs, untilMs }: { readonly fromMs: number; readonly untilMs: number }, wallMs: number): void {
  if (wallMs > untilMs + CLOCK_TOLERANCE_MS)
    throw new RoostError('CREDENTIAL_EXPIRED', `the certificate expired at ${new Date(untilMs).toISOString()}`)
  if (wallMs < fromMs - CLOCK_TOLERANCE_MS)
    throw new RoostError(
      'CREDENTIAL_INVALID',
      `the certificate is not valid before ${new Date(fromMs).toISOString()}`,
      {
        hint: "check this machine's clock",
      },
    )
}

function commonName(x509: X509Certificate): string {
  const name: unknown = x509.toLegacyObject().subject?.CN
  if (typeof name !== 'string') throw invalid('the certificate must have exactly one common name')
  return name
}

function invalid(message: string, cause?: unknown): RoostError {
  return new RoostError('CREDENTIAL_INVALID', message, cause === undefined ? {} : { cause })
}
