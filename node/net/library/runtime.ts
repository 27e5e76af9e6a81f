// The library is one file for all platforms, so it cannot import from Node.js. Protocols sign synchronously, which rules
// out Web Crypto. It uses Node's cryptography if there is any, because that verifies about ten times faster than noble.
import type { PrivateKey } from '@libp2p/interface'
import { ed25519 } from '@noble/curves/ed25519.js'
import { sha256 } from '@noble/hashes/sha2.js'
import type { Runtime } from '../../../overlay/index.ts'
import { createRuntimeOn, peerIdOf, type Primitives } from '../../keys/index.ts'

type NodeCrypto = typeof import('node:crypto')

/** Creates the runtime for an Ed25519 key. */
export function createPortableRuntime(
  { raw, publicKey }: PrivateKey,
  native: NodeCrypto | null = globalThis.process?.getBuiltinModule?.('crypto') ?? null,
): Runtime {
  const seed = raw.slice(0, 32)
  const sign = native ? nativeSigner(native, seed, publicKey.raw) : (bytes: Uint8Array) => ed25519.sign(bytes, seed)
  return createRuntimeOn(native ? nativePrimitives(native) : PORTABLE_PRIMITIVES, { id: peerIdOf(publicKey.raw), sign })
}

const PORTABLE_PRIMITIVES: Primitives = {
  sha256,
  // Without ZIP 215, noble follows RFC 8032, as Node.js does.
  verifierOf: (publicKey) => (bytes, signature) => ed25519.verify(signature, bytes, publicKey, { zip215: false }),
  fillRandom: (words) => void crypto.getRandomValues(words),
}

function nativePrimitives({ createPublicKey, hash, verify }: NodeCrypto): Primitives {
  return {
    ...PORTABLE_PRIMITIVES,
    sha256: (bytes) => new Uint8Array(hash('sha256', bytes, 'buffer')),
    verifierOf(raw) {
      const publicKey = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x: base64url(raw) } })
      return (bytes, signature) => verify(null, bytes, publicKey, signature)
    },
  }
}

function nativeSigner(native: NodeCrypto, seed: Uint8Array, publicKey: Uint8Array): (bytes: Uint8Array) => Uint8Array {
  const key = { kty: 'OKP', crv: 'Ed25519', d: base64url(seed), x: base64url(publicKey) }
  const privateKey = native.createPrivateKey({ format: 'jwk', key })
  return (bytes) => new Uint8Array(native.sign(null, bytes, privateKey))
}

function base64url(bytes: Uint8Array): string {
  return globalThis.Buffer.from(bytes).toString('base64url')
}
