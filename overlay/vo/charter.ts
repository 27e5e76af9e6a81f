import { shape, type Crypto, type PeerId, type ShapeOf } from '../env/index.ts'
import { exactBytes } from './shapes.ts'

/** The longest policy, in UTF-16 units: a thousand members named one by one fit in. */
export const POLICY_CHARS_MAX = 65_536

export const charterShape = shape.record({
  /** Of two charters the higher one counts. */
  edition: shape.integer(1),
  /** What members may not do, in the Cedar language; empty where nothing is forbidden. */
  policy: shape.text(POLICY_CHARS_MAX),
  signature: exactBytes(64),
})

/** The rules of a VO as its authority has signed them. Every node holds the newest that it has heard of. */
export type Charter = ShapeOf<typeof charterShape>

const CONTEXT = 'roost/charter/1'

/** `crypto` has the authority's key. */
export function signCharter({ edition, policy }: Omit<Charter, 'signature'>, crypto: Pick<Crypto, 'sign'>): Charter {
  return { edition, policy, signature: crypto.sign(CONTEXT, { edition, policy }) }
}

/** `authority` is the peer id form of its key. */
export function isCharterOf(
  authority: PeerId,
  { edition, policy, signature }: Charter,
  crypto: Pick<Crypto, 'verify'>,
): boolean {
  return crypto.verify(authority, CONTEXT, { edition, policy }, signature)
}
