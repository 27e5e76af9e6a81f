// Two nodes derive a common secret from their identities, without a message. Each ed25519 key is mapped to its X25519
// form (RFC 7748, section 4.1). Thormarker, "On using the same key pair for Ed25519 and an X25519 based KEM" (2021),
// shows that this leaves both uses secure.

import { createPrivateKey, createPublicKey, diffieHellman, hash } from 'node:crypto'
import { BoundedMap, RoostError, type PeerId } from '../../overlay/index.ts'
import { rawPrivateKey, type Key } from './key.ts'
import { publicKeyOf } from './peer-id.ts'

/** How many peers' secrets are cached. Deriving one takes a fraction of a millisecond. */
const SECRETS_COUNT_MAX = 4_096
const PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex')
const SPKI_PREFIX = Buffer.from('302a300506032b656e032100', 'hex')
const CONTEXT = Buffer.from('roost/pair-secret/1')
const PRIME = 2n ** 255n - 19n

/** Implements `Host.secretWith` for the node with this key. */
export function pairSecretsOf(key: Key): (peer: PeerId) => Uint8Array {
  const secrets = new BoundedMap<PeerId, Uint8Array>(SECRETS_COUNT_MAX)
  return (peer) => {
    const secret = secrets.use(peer) ?? deriveSecret(key, peer)
    secrets.renew(peer, secret)
    return secret
  }
}

function deriveSecret(key: Key, peer: PeerId): Uint8Array {
  const scalar = hash('sha512', rawPrivateKey(key).subarray(0, 32), 'buffer').subarray(0, 32)
  const privateKey = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, scalar]), format: 'der', type: 'pkcs8' })
  try {
    const spki = Buffer.concat([SPKI_PREFIX, montgomeryOf(publicKeyOf(peer)!)])
    const publicKey = createPublicKey({ key: spki, format: 'der', type: 'spki' })
    return hash('sha256', Buffer.concat([CONTEXT, diffieHellman({ privateKey, publicKey })]), 'buffer')
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', `${peer} is not the id of a valid key`, { cause })
  }
}

/** Computes u = (1 + y) / (1 - y) of a public key. It takes less time than loading a curve library would. */
function montgomeryOf(edwards: Uint8Array): Buffer {
  const y = BigInt(`0x${Buffer.from(edwards.toReversed()).toString('hex')}`) % 2n ** 255n
  let u = 1n + y
  // Fermat's little theorem gives the inverse.
  for (let [base, exponent] = [(2n * PRIME + 1n - y) % PRIME, PRIME - 2n]; exponent > 0n; exponent >>= 1n) {
    if (exponent & 1n) u = (u * base) % PRIME
    base = (base * base) % PRIME
  }
  return Buffer.from(Buffer.from(u.toString(16).padStart(64, '0'), 'hex').toReversed())
}
