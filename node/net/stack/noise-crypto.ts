import { createSecretKey, type KeyObject } from 'node:crypto'
import type { ICryptoInterface } from '@libp2p/noise'
import { asCrypto, defaultCrypto, nodeCrypto } from '@libp2p/noise/crypto'

/** The message size from which OpenSSL beats WebAssembly despite its setup cost. */
const NATIVE_BYTES_MIN = 1_200

/**
 * Noise's ciphers with cached `KeyObject`s. Given raw key bytes, Node.js throws and catches two errors to detect their
 * type, which takes twice as long as encrypting a few kilobytes.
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

/**
 * The cached `KeyObject` for each raw key. Caching by identity is safe because Noise never mutates a key. Each
 * handshake step derives new ones.
 */
const readyKeys = new WeakMap<Uint8Array, KeyObject>()

/** Returns the cached `KeyObject` for a key. Despite its types, Noise passes it to `node:crypto` untouched. */
function ready(key: Uint8Array): Uint8Array {
  if (!readyKeys.has(key)) readyKeys.set(key, createSecretKey(key))
  return readyKeys.get(key) as unknown as Uint8Array
}
