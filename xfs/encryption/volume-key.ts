import { randomBytes } from 'node:crypto'
import { RoostError } from '../../overlay/index.ts'

const VOLUME_KEY_BYTES = 32

export function generateVolumeKey(): Uint8Array {
  return randomBytes(VOLUME_KEY_BYTES)
}

/** Encodes a key for display and for HTTP headers. */
export function textOfKey(key: Uint8Array): string {
  return Buffer.from(key).toString('base64url')
}

/** Decodes a key. Throws `KEY_REQUIRED` if it is malformed. */
export function keyOfText(text: string): Uint8Array {
  const key = Buffer.from(text, 'base64url')
  if (key.length === VOLUME_KEY_BYTES && textOfKey(key) === text) return key
  throw new RoostError('KEY_REQUIRED', 'invalid volume key: expected 43 characters (letters, digits, "-" and "_")')
}
