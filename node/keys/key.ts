import { createPrivateKey, createPublicKey, generateKeyPairSync, hkdfSync, sign } from 'node:crypto'
import type { KeyObject } from 'node:crypto'
import type { PeerId } from '../../overlay/index.ts'
import { peerIdOf } from './peer-id.ts'

/** An ed25519 key (RFC 8032) of a node, a user or an authority. */
export interface Key {
  /** The peer id derived from the public key. */
  readonly id: PeerId
  /** The raw 32-byte public key. */
  readonly publicKey: Uint8Array
  readonly privateKey: KeyObject
  /** Returns the 64-byte signature of exactly these bytes. */
  sign(bytes: Uint8Array): Uint8Array
}

export function generateKey(): Key {
  return keyFrom(generateKeyPairSync('ed25519').privateKey)
}

/** Derives a key from a random secret, so that its holder can prove possession without revealing it. */
export function deriveKey(purpose: string, secret: Uint8Array): Key {
  return keyFromSeed(Buffer.from(hkdfSync('sha256', secret, '', purpose, 32)))
}

/** Returns the key with this 32-byte seed. */
export function keyFromSeed(seed: Uint8Array): Key {
  return keyFrom(createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: 'der', type: 'pkcs8' }))
}

/** Parses a PKCS #8 PEM key (RFC 8410) as written by `pemOf`. Returns undefined unless it is an ed25519 private key. */
export function keyFromPem(pem: string): Key | undefined {
  try {
    const privateKey = createPrivateKey({ key: pem, format: 'pem' })
    return privateKey.asymmetricKeyType === 'ed25519' ? keyFrom(privateKey) : undefined
  } catch {
    return undefined
  }
}

export function pemOf(key: Key): string {
  return key.privateKey.export({ format: 'pem', type: 'pkcs8' }) as string
}

/** Returns the 64-byte form that libp2p expects: the seed followed by the public key. */
export function rawPrivateKey(key: Key): Uint8Array {
  const seed = Buffer.from(key.privateKey.export({ format: 'jwk' }).d!, 'base64url')
  return Uint8Array.from([...seed, ...key.publicKey])
}

/** Returns the raw 32 bytes of an ed25519 public key, or undefined for other key types. */
export function rawPublicKey(publicKey: KeyObject): Uint8Array | undefined {
  if (publicKey.asymmetricKeyType !== 'ed25519') return undefined
  return Uint8Array.from(Buffer.from(publicKey.export({ format: 'jwk' }).x!, 'base64url'))
}

/** Imports a raw 32-byte ed25519 public key. */
export function importPublicKey(raw: Uint8Array): KeyObject {
  return createPublicKey({ key: spkiOf(raw), format: 'der', type: 'spki' })
}

/** Returns the DER SubjectPublicKeyInfo (RFC 8410) of a raw ed25519 public key. Fingerprints are computed over it. */
export function spkiOf(raw: Uint8Array): Buffer {
  return Buffer.concat([SPKI_PREFIX, raw])
}

const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex')
const SPKI_PREFIX = Buffer.from('302a300506032b6570032100', 'hex')

function keyFrom(privateKey: KeyObject): Key {
  const publicKey = rawPublicKey(createPublicKey(privateKey))!
  return {
    id: peerIdOf(publicKey),
    publicKey,
    privateKey,
    sign: (bytes) => new Uint8Array(sign(null, bytes, privateKey)),
  }
}
