import { shape, type Crypto, type PeerId, type ShapeOf } from '../env/index.ts'
import { exactBytes } from './shapes.ts'

/** The maximum length of a policy in UTF-16 units, enough to list 1,000 members individually. */
export const POLICY_CHARS_MAX = 65_536

export const signedPolicyShape = shape.record({
  /** The policy's version. The higher one wins. */
  edition: shape.integer(1),
  /** The restrictions on members, in the Cedar language. Empty if nothing is forbidden. */
  policy: shape.text(POLICY_CHARS_MAX),
  signature: exactBytes(64),
})

/** The VO's policy, signed by its authority ("charter" in formats). Each node keeps the newest one it has seen. */
export type SignedPolicy = ShapeOf<typeof signedPolicyShape>

const CONTEXT = 'roost/charter/1'

/** Signs a policy. `crypto` must hold the authority's key. */
export function signPolicy(
  { edition, policy }: Omit<SignedPolicy, 'signature'>,
  crypto: Pick<Crypto, 'sign'>,
): SignedPolicy {
  return { edition, policy, signature: crypto.sign(CONTEXT, { edition, policy }) }
}

/** Verifies a policy's signature. `authority` is the authority's key in peer id form. */
export function verifyPolicy(
  authority: PeerId,
  { edition, policy, signature }: SignedPolicy,
  crypto: Pick<Crypto, 'verify'>,
): boolean {
  return crypto.verify(authority, CONTEXT, { edition, policy }, signature)
}
