import { hash } from 'node:crypto'

/** Returns the hexadecimal SHA-256 hash that names an object. */
export function objectHash(bytes: Uint8Array): string {
  return hash('sha256', bytes, 'hex')
}
