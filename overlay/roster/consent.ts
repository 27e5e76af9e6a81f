import type { Crypto, PeerId, Plain } from '../env/index.ts'
import { fromBase64url, toBase64url } from '../vo/index.ts'
import type { ActOf } from './statement.ts'

/**
 * Any member can sign an admission, so a joining node signs its own name and user, and the admission carries that
 * consent. Stored admissions of nodes that ran release 0.1 have none, and count only for a node that has no other kind.
 */

const CONSENT_CONTEXT = 'roost/join/consent/1'

interface ConsentTerms {
  readonly fingerprint: string
  readonly nodeName: string | undefined
  readonly user: PeerId | undefined
  /** The hash of the ticket's secret in base64url. Undefined for an admission without a ticket. */
  readonly ticket?: string | undefined
}

/** A valid statement that puts a node in the grid. */
export interface NodeAdmission {
  readonly act: ActOf<'found' | 'admit' | 'login'>
  readonly owner: PeerId | undefined
  readonly inviters: readonly PeerId[]
  readonly ticket: ActOf<'ticket'> | undefined
}

/** Signs the terms of an admission with a node's key, and returns the signature in base64url. */
export function signConsent(terms: ConsentTerms, node: Pick<Crypto, 'sign'>): string {
  return toBase64url(node.sign(CONSENT_CONTEXT, consentToSign(terms)))
}

export function isProvenConsent(
  { node, nodeName, ticket, user, claimant, consent = '' }: Omit<ActOf<'admit'>, 'type'>,
  { fingerprint, crypto }: { readonly fingerprint: string; readonly crypto: Pick<Crypto, 'verify'> },
): boolean {
  const signed = consentToSign({ fingerprint, nodeName, ticket, user: user?.id ?? claimant })
  return crypto.verify(node, CONSENT_CONTEXT, signed, fromBase64url(consent) ?? new Uint8Array())
}

/** Selects those of one node's admissions that decide its name and owners. */
export function bindingAdmissions(admissions: readonly NodeAdmission[]): readonly NodeAdmission[] {
  if (admissions.length === 1) return admissions
  // A copy of an admission without its user must not turn a member's machine into one that outlives their revocation.
  const owned = new Set(admissions.flatMap(({ act }) => (act.type === 'admit' && act.user ? [termsOf(act)] : [])))
  const agreed = admissions.filter(
    ({ act }) => act.type !== 'admit' || (act.consent !== undefined && (act.user || !owned.has(termsOf(act)))),
  )
  return agreed.length > 0 ? agreed : admissions
}

function termsOf({ ticket, user, claimant }: ActOf<'admit'>): string {
  return [ticket, user?.id ?? claimant].join(' ')
}

function consentToSign({ fingerprint, nodeName, user, ticket }: ConsentTerms): Plain {
  return [fingerprint, nodeName ?? null, user ?? null, ticket ?? null]
}
