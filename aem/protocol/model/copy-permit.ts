import { shape, type PeerId } from '../../../overlay/index.ts'
import { REASON_CHARS_MAX, statement, wallMs } from '../base/index.ts'
import { delegationShape } from './delegation.ts'

/**
 * The signed action that lets the controllers of a submit node choose who serves one of the signer's names. Its body is
 * `{ controller, name, volumes, grantId? }`, and they may also renew that grant of those volumes. It is part of the signed job,
 * which as a whole is private and may hold volume keys.
 */
export const SERVE_ACTION = 'job.serve'
export const PERMIT_CONTEXT = 'service-copy'

/**
 * Proves that a node runs a copy of a member's service. The member's `grant` names the submit node, its `mandate` names
 * the replicas, and one of those has signed for the copy until the Unix time `untilMs`.
 */
export const copyPermit = shape.record({
  grant: statement,
  mandate: shape.optional(delegationShape),
  signer: shape.peerId,
  untilMs: wallMs,
  signature: shape.bytes(64),
})

export type CopyPermit = ReturnType<typeof copyPermit>

/** The outcome of a copy's checks, which its worker sends with each request for a permit. It is never logged. */
export const copyHealth = shape.record({
  hasPassed: shape.boolean,
  /** Why the last check failed, if it did. */
  failure: shape.optional(shape.text(REASON_CHARS_MAX)),
})

export type CopyHealth = ReturnType<typeof copyHealth>

/** What a permit vouches for. */
export interface CopyClaim {
  readonly owner: string
  readonly name: string
  readonly node: PeerId
  readonly unitId: string
  /** For a claim to a volume: the id of the grant to renew. The member has signed it, and the permit need not. */
  readonly grantId?: string | undefined
}

/** Returns the `name` in a copy's claim to a volume. No application name has a colon. */
export function volumeClaimName(volume: string): string {
  return `${volume}:`
}

/** Returns the value that a permit's signature covers. */
export function permitBody({ owner, name, node, unitId }: CopyClaim, untilMs: number): (string | number)[] {
  return [owner, name, node, unitId, untilMs]
}
