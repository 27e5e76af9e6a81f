import { equals } from 'uint8arrays/equals'
import { BoundedMap, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { VolumeInfo } from './volume-client.ts'

/**
 * Encrypts chunks deterministically: the same key and chunk give the same ciphertext, which is
 * `ENCRYPTION_OVERHEAD_BYTES` longer.
 */
export interface Cipher {
  /** Returns an id that identifies a key without revealing anything about it. */
  idOf(key: Uint8Array): Uint8Array
  encrypt(key: Uint8Array, bytes: Uint8Array): Uint8Array
  /** Decrypts an object. Returns undefined if it was not encrypted with this key. */
  decrypt(key: Uint8Array, encrypted: Uint8Array): Uint8Array | undefined
}

/** Converts between a file's chunks and the objects that stores keep. */
export interface ChunkCipher {
  /** True if the volume is not encrypted, so that chunks and objects are identical. */
  readonly isPlain: boolean
  encrypt(bytes: Uint8Array): Uint8Array
  /** Decrypts an object. Throws `OBJECT_CORRUPT` if it fails authentication. */
  decrypt(stored: Uint8Array): Uint8Array
}

const PLAIN: ChunkCipher = { isPlain: true, encrypt: (bytes) => bytes, decrypt: (stored) => stored }

/** The maximum number of cached keys per volume. The oldest is evicted, and its member has to supply it again. */
const KEYS_COUNT_MAX = 1_000

/**
 * The keys that members have supplied for one volume. They stay in memory, and each is only used for its own member.
 */
export class VolumeKeys {
  readonly #volume: string
  readonly #cipher: Cipher
  readonly #keys = new BoundedMap<PeerId, Uint8Array>(KEYS_COUNT_MAX)

  constructor(volume: string, cipher: Cipher) {
    this.#volume = volume
    this.#cipher = cipher
  }

  bring(member: PeerId, key: Uint8Array): void {
    this.#keys.set(member, key)
  }

  has(member: PeerId): boolean {
    return this.#keys.has(member)
  }

  /**
   * Returns the cipher for a member. Throws `KEY_REQUIRED` if the member's key is missing or does not match the volume.
   */
  cipherFor(member: PeerId, { keyId }: Pick<VolumeInfo, 'keyId'>): ChunkCipher {
    const cipher = this.#cipher
    const key = this.#keys.get(member)
    if (!keyId && !key) return PLAIN
    // A malicious catalog replica could claim that the volume is unencrypted in order to receive plaintext.
    if (!keyId) throw this.#refused('is not encrypted, but you have a key for an encrypted volume with this name')
    if (!key) throw this.#refused('is encrypted, and its key has not been supplied to this node')
    if (!equals(cipher.idOf(key), keyId)) throw this.#refused('is encrypted with a different key than the one supplied')
    return {
      isPlain: false,
      encrypt: (bytes) => cipher.encrypt(key, bytes),
      decrypt: (stored) => {
        const bytes = cipher.decrypt(key, stored)
        if (bytes) return bytes
        throw new RoostError(
          'OBJECT_CORRUPT',
          `a chunk of this file cannot be decrypted with the key of volume ${this.#volume}`,
        )
      },
    }
  }

  #refused(why: string): RoostError {
    return new RoostError('KEY_REQUIRED', `volume ${this.#volume} ${why}`)
  }
}
