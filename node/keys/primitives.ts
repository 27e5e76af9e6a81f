import type { PeerId } from '../../overlay/index.ts'

/** The cryptography that a platform supplies. The code that builds on it also runs in browsers. */
export interface Primitives {
  sha256(bytes: Uint8Array): Uint8Array
  /** Returns a function that checks signatures by a raw 32-byte ed25519 public key. Both may throw for an invalid key. */
  verifierOf(publicKey: Uint8Array): Verifier
  fillRandom(words: Uint32Array<ArrayBuffer>): void
}

export type Verifier = (bytes: Uint8Array, signature: Uint8Array) => boolean

export interface Signer {
  readonly id: PeerId
  /** Returns the 64-byte signature of exactly these bytes. */
  sign(bytes: Uint8Array): Uint8Array
}
