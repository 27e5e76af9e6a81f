import { BoundedMap, type Crypto, type PeerId, type Plain } from '../../overlay/index.ts'
import { encode } from '../codec/index.ts'
import { NODE_PRIMITIVES } from './node-primitives.ts'
import { publicKeyOf } from './peer-id.ts'
import type { Primitives, Signer, Verifier } from './primitives.ts'

/** The size of the cache of imported public keys. An import costs half as much as a verification. */
const PUBLIC_KEY_COUNT_MAX = 4_096

/**
 * The size of the cache of valid signatures. A request may be verified repeatedly, for example once per array element.
 * It also holds a mount's receipts, three for each of hundreds of files, from their upload until their commit.
 */
const VERIFIED_COUNT_MAX = 2_048
const SIGNATURE_BYTES = 64

/**
 * Implements hashing and signing with SHA-256 and ed25519 over canonical CBOR.
 *
 * A signature covers the CBOR of `['roost', context, value]`, so the boundary between context and value is unambiguous.
 * Its first byte, 0x83, separates it from everything else that the key signs: certificates start with 0x30, and libp2p
 * handshakes with letters.
 */
export function createCrypto(key: Signer): Crypto {
  return createCryptoOn(NODE_PRIMITIVES, key)
}

/** Like `createCrypto`, for any platform. */
export function createCryptoOn({ sha256, verifierOf }: Primitives, key: Signer): Crypto {
  const verifiers = new BoundedMap<PeerId, Verifier>(PUBLIC_KEY_COUNT_MAX)
  const verified = new BoundedMap<string, true>(VERIFIED_COUNT_MAX)
  const verifierFor = (signer: PeerId): Verifier | undefined => {
    const known = verifiers.use(signer)
    if (known !== undefined) return known
    const raw = publicKeyOf(signer)
    if (raw === undefined) return undefined
    const verifier = verifierOf(raw)
    verifiers.renew(signer, verifier)
    return verifier
  }
  /** Identifies a signed message. The concatenation is unambiguous because signatures have a fixed length. */
  const cacheKeyOf = (signer: PeerId, signature: Uint8Array, bytes: Uint8Array): string =>
    signer + String.fromCharCode(...signature, ...sha256(bytes))
  return {
    hash: (value) => sha256(encode(value)),
    sign: (context, value) => {
      const bytes = bytesToSign(context, value)
      const signature = key.sign(bytes)
      // A node's own signatures come back to it, for example on the usage records that it replicates.
      verified.renew(cacheKeyOf(key.id, signature, bytes), true)
      return signature
    },
    verify: (signer, context, value, signature) => {
      try {
        const verify = verifierFor(signer)
        if (verify === undefined || signature.length !== SIGNATURE_BYTES) return false
        const bytes = bytesToSign(context, value)
        const name = cacheKeyOf(signer, signature, bytes)
        const isGood = verified.use(name) ?? verify(bytes, signature)
        if (isGood) verified.renew(name, true)
        return isGood
      } catch {
        // The key is not a valid curve point, or the value cannot be encoded.
        return false
      }
    },
  }
}

export function bytesToSign(context: string, value: Plain): Uint8Array {
  return encode(['roost', context, value])
}
