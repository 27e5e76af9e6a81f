import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto'
import { ENCRYPTION_OVERHEAD_BYTES, type Cipher } from '../protocol/index.ts'

const KEY_ID_BYTES = 16
const LABEL_BYTES = 32
const TAG_BYTES = ENCRYPTION_OVERHEAD_BYTES - LABEL_BYTES
/** A fixed nonce is safe because each AES key encrypts only one chunk. */
const NONCE = Buffer.alloc(12)

/**
 * AES-256-GCM with a separate key for each chunk. The key is derived from the volume key and the chunk's label, which
 * is a MAC of its contents. Different chunks therefore never share a key and nonce, and no randomness is needed that a
 * cloned or restored machine could repeat. This is the SIV construction (Rogaway and Shrimpton, "Deterministic
 * Authenticated-Encryption", Eurocrypt 2006). The cost is that identical chunks in a volume have identical ciphertexts.
 *
 * An object consists of the label, the ciphertext and the authentication tag.
 */
export const volumeCipher: Cipher = {
  idOf: (key) => mac(key, 'roost/xfs/key-id/1').subarray(0, KEY_ID_BYTES),
  encrypt(key, bytes) {
    const label = mac(mac(key, 'roost/xfs/label/1'), bytes)
    const cipher = createCipheriv('aes-256-gcm', keyOf(key, label), NONCE)
    return Buffer.concat([label, cipher.update(bytes), cipher.final(), cipher.getAuthTag()])
  },
  decrypt(key, encrypted) {
    if (encrypted.length < ENCRYPTION_OVERHEAD_BYTES) return undefined
    const end = encrypted.length - TAG_BYTES
    const decipher = createDecipheriv('aes-256-gcm', keyOf(key, encrypted.subarray(0, LABEL_BYTES)), NONCE)
    decipher.setAuthTag(encrypted.subarray(end))
    const bytes = decipher.update(encrypted.subarray(LABEL_BYTES, end))
    try {
      decipher.final()
      return bytes
    } catch {
      return undefined
    }
  },
}

/** Derives the key for one chunk. */
function keyOf(key: Uint8Array, label: Uint8Array): Uint8Array {
  return mac(mac(key, 'roost/xfs/piece/1'), label)
}

function mac(key: Uint8Array, data: Uint8Array | string): Buffer {
  return createHmac('sha256', key).update(data).digest()
}
