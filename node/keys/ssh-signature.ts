import { createPublicKey, hash, verify } from 'node:crypto'
import type { Crypto } from '../../overlay/index.ts'
import { bytesToSign } from './crypto.ts'

/** Verifies the signatures of `ssh-keygen -Y sign`, whose format is in OpenSSH's PROTOCOL.sshsig. */

/** The namespace that keeps these signatures apart from those for git or email. */
export const SSH_NAMESPACE = 'roost-login'
const MAGIC = Buffer.from('SSHSIG')
const HEADER = Buffer.concat([MAGIC, Buffer.of(0, 0, 0, 1)])
const RSA_BITS_MIN = 2_048
const RSA_HASHES = new Map([
  ['rsa-sha2-256', 'sha256'],
  ['rsa-sha2-512', 'sha512'],
])
const CURVES = new Map([
  ['ecdsa-sha2-nistp256', { crv: 'P-256', digest: 'sha256', size: 32 }],
  ['ecdsa-sha2-nistp384', { crv: 'P-384', digest: 'sha384', size: 48 }],
  ['ecdsa-sha2-nistp521', { crv: 'P-521', digest: 'sha512', size: 66 }],
])

/** Extends `verify` to signers that are named by the fingerprint of an SSH key. */
export function withSshKeys(crypto: Crypto): Crypto {
  return {
    ...crypto,
    verify: (signer, context, value, signature) =>
      signer.startsWith('SHA256:')
        ? sshSignerOf(bytesToSign(context, value), signature) === signer
        : crypto.verify(signer, context, value, signature),
  }
}

/**
 * Returns the fingerprint of the key that signed a message, as `ssh-keygen -l` prints it. Returns undefined if the
 * signature is invalid, or if the key is not Ed25519, ECDSA, or RSA of at least 2,048 bits.
 */
export function sshSignerOf(message: Uint8Array, signed: Uint8Array): string | undefined {
  try {
    if (!HEADER.equals(signed.subarray(0, HEADER.length))) return undefined
    const next = stringsOf(Buffer.from(signed.subarray(HEADER.length)))
    const [key, namespace, , digest, signature] = [next(), String(next()), next(), String(next()), next()]
    if (namespace !== SSH_NAMESPACE || (digest !== 'sha256' && digest !== 'sha512')) return undefined
    const fields = [namespace, '', digest, hash(digest, message, 'buffer')]
    if (!isSigned(Buffer.concat([MAGIC, ...fields.map(sshString)]), stringsOf(key), stringsOf(signature)))
      return undefined
    return `SHA256:${hash('sha256', key, 'base64').replace(/=+$/, '')}`
  } catch {
    // The encoding is truncated, or the key is not valid.
    return undefined
  }
}

function isSigned(data: Buffer, key: () => Buffer, signature: () => Buffer): boolean {
  const [type, algorithm, bytes] = [String(key()), String(signature()), signature()]
  const text = (part: Buffer): string => part.toString('base64url')
  if (type === 'ssh-rsa') {
    const rsa = createPublicKey({ format: 'jwk', key: { kty: 'RSA', e: text(key()), n: text(key()) } })
    const digest = RSA_HASHES.get(algorithm)
    return (
      digest !== undefined &&
      (rsa.asymmetricKeyDetails?.modulusLength ?? 0) >= RSA_BITS_MIN &&
      verify(digest, data, rsa, bytes)
    )
  }
  if (algorithm !== type) return false
  if (type === 'ssh-ed25519')
    return verify(null, data, { format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x: text(key()) } }, bytes)
  const curve = CURVES.get(type)
  if (!curve) return false
  const { crv, digest, size } = curve
  const [, point] = [key(), key()]
  const jwk = { kty: 'EC', crv, x: text(point.subarray(1, 1 + size)), y: text(point.subarray(1 + size)) }
  const numbers = stringsOf(bytes)
  const padded = [numbers(), numbers()].map((number) => Buffer.concat([Buffer.alloc(size), number]).subarray(-size))
  return verify(digest, data, { format: 'jwk', key: jwk, dsaEncoding: 'ieee-p1363' }, Buffer.concat(padded))
}

/** Returns a reader of length-prefixed strings (RFC 4251, section 5), which throws at the end of the input. */
function stringsOf(bytes: Buffer): () => Buffer {
  let offset = 0
  return () => {
    const start = offset + 4
    offset = start + bytes.readUInt32BE(offset)
    if (offset > bytes.length) throw new RangeError('truncated string')
    return bytes.subarray(start, offset)
  }
}

function sshString(content: string | Buffer): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(content)])
  bytes.writeUInt32BE(bytes.length - 4)
  return bytes
}
