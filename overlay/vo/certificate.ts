import type { PeerId } from '../env/index.ts'

/**
 * The role of a certificate's holder. Certificates are X.509 with ed25519 keys (RFC 8410). The role is in the single
 * subject alternative name: `roost:node:<peer id>`, `roost:member:<user id>` or `roost:authority:<fingerprint>`. The id
 * derives from the public key, so a certificate cannot be used with another key.
 */
export type Role = 'authority' | 'node' | 'member'

export function roleUri(role: Role, id: PeerId): string {
  return `roost:${role}:${id}`
}

const DAY_MS = 24 * 60 * 60 * 1000

/** The lifetime of the authority's certificate. It is long because replacing it makes every node join again. */
export const AUTHORITY_MS = 3_650 * DAY_MS

/** The lifetime of node and member certificates. Their holders sign them; the roster decides who is in the grid. */
export const CERTIFICATE_MS = 30 * DAY_MS

/** Renewal starts after this fraction of the lifetime, which leaves 10 of 30 days for retries. */
const RENEWAL_SHARE = 2 / 3

/** The clock skew tolerated at both ends of a certificate's validity period. */
export const CLOCK_TOLERANCE_MS = 5 * 60 * 1000

/** The maximum size of a DER certificate. Those that roost issues take about 350 bytes. */
export const CERTIFICATE_BYTES_MAX = 4_096

/** The maximum length of a certificate chain. Only the leaf is used, since there are no intermediate authorities. */
export const CHAIN_COUNT_MAX = 3

/** Returns the time at which to start renewing a certificate. */
export function renewAtMs(validity: { readonly fromMs: number; readonly untilMs: number }): number {
  return validity.fromMs + (validity.untilMs - validity.fromMs) * RENEWAL_SHARE
}
