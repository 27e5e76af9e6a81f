import { hash, randomFillSync, verify } from 'node:crypto'
import { importPublicKey } from './key.ts'
import type { Primitives } from './primitives.ts'

export const NODE_PRIMITIVES: Primitives = {
  sha256,
  verifierOf(raw) {
    const publicKey = importPublicKey(raw)
    return (bytes, signature) => verify(null, bytes, publicKey, signature)
  },
  fillRandom: (words) => void randomFillSync(words),
}

export function sha256(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(hash('sha256', bytes, 'buffer'))
}
