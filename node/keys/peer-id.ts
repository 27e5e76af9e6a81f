import { base58btc } from 'multiformats/bases/base58'
import type { PeerId } from '../../overlay/index.ts'

/**
 * The peer id of an ed25519 key is the base58btc encoding of an identity multihash (code 0x00, length 0x24) of the
 * protobuf key (type 1, 32 bytes). See "Peer IDs" in the libp2p specification. It is implemented here so that the CLI
 * does not have to load libp2p.
 */
const PREFIX = Uint8Array.of(0x00, 0x24, 0x08, 0x01, 0x12, 0x20)
const PUBLIC_KEY_BYTES = 32
/** The length in base58 of any 38 bytes that start with 00 24. */
const PEER_ID_CHARS = 52

/** Returns the peer id of a raw 32-byte ed25519 public key. */
export function peerIdOf(publicKey: Uint8Array): PeerId {
  const bytes = new Uint8Array(PREFIX.length + PUBLIC_KEY_BYTES)
  bytes.set(PREFIX)
  bytes.set(publicKey.subarray(0, PUBLIC_KEY_BYTES), PREFIX.length)
  return base58btc.baseEncode(bytes)
}

/** Returns the raw ed25519 public key in a peer id, or undefined if the id is invalid or has another key type. */
export function publicKeyOf(peer: PeerId): Uint8Array | undefined {
  if (peer.length !== PEER_ID_CHARS) return undefined
  let bytes: Uint8Array
  try {
    bytes = base58btc.baseDecode(peer)
  } catch {
    return undefined
  }
  if (bytes.length !== PREFIX.length + PUBLIC_KEY_BYTES) return undefined
  return PREFIX.every((byte, index) => bytes[index] === byte) ? bytes.slice(PREFIX.length) : undefined
}
