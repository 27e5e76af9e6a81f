import { createSecretKey, type KeyObject } from 'node:crypto'
import type { ICryptoInterface } from '@libp2p/noise'
import { asCrypto, defaultCrypto, nodeCrypto } from '@libp2p/noise/crypto'

/** From here on OpenSSL is quicker than WebAssembly, for all that it takes to begin. */
const NATIVE_BYTES_MIN = 1_200

/**
 * The ciphers of noise, with each key made ready once. Given bytes for a key, Node.js finds out by two errors that they are no `KeyObject`:
 * that takes twice as long as to encrypt a message of a few kilobytes.
 */
export const noiseCrypto: ICryptoInterface = {
  ...defaultCrypto,
  chaCha20Poly1305Encrypt: (plain, nonce, associated, key) =>
    plain.byteLength < NATIVE_BYTES_MIN
      ? asCrypto.chaCha20Poly1305Encrypt(plain, nonce, associated, key)
      : nodeCrypto.chaCha20Poly1305Encrypt(plain, nonce, associated, ready(key)),
  chaCha20Poly1305Decrypt: (ciphertext, nonce, associated, key, into) =>
    ciphertext.byteLength < NATIVE_BYTES_MIN
      ? asCrypto.chaCha20Poly1305Decrypt(ciphertext, nonce, associated, key, into)
      : nodeCrypto.chaCha20Poly1305Decrypt(ciphertext, nonce, associated, ready(key)),
}

/** Noise never writes into a key: each step of a handshake makes new ones, and the last two stay. */
const readyKeys = new WeakMap<Uint8Array, KeyObject>()

/** Noise hands it to `node:crypto` unseen, whatever its types say. */
function ready(key: Uint8Array): Uint8Array {
  if (!readyKeys.has(key)) readyKeys.set(key, createSecretKey(key))
  return readyKeys.get(key) as unknown as Uint8Array
}
