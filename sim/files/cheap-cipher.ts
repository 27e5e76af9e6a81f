import { ENCRYPTION_OVERHEAD_BYTES, type Cipher } from '../../xfs/protocol/index.ts'
import { digestOf } from './object-disk.ts'

/** An insecure but fast `Cipher`. It changes the bytes, and only the same key restores them. */
export const cheapCipher: Cipher = {
  idOf: (key) => sealOf(key, new Uint8Array()).subarray(0, 16),
  encrypt(key, bytes) {
    const sealed = new Uint8Array(ENCRYPTION_OVERHEAD_BYTES + bytes.length)
    sealed.set(sealOf(key, bytes))
    sealed.set(flipped(key, bytes), ENCRYPTION_OVERHEAD_BYTES)
    return sealed
  },
  decrypt(key, sealed) {
    const bytes = flipped(key, sealed.subarray(ENCRYPTION_OVERHEAD_BYTES))
    return sealOf(key, bytes).every((byte, at) => byte === sealed[at]) ? bytes : undefined
  },
}

function sealOf(key: Uint8Array, bytes: Uint8Array): Uint8Array {
  const digits = digestOf(key) + digestOf(bytes)
  return Uint8Array.from({ length: ENCRYPTION_OVERHEAD_BYTES }, (_, at) => digits.charCodeAt(2 * at))
}

function flipped(key: Uint8Array, bytes: Uint8Array): Uint8Array {
  return bytes.map((byte) => byte ^ key[0]!)
}
