import type { Plain } from '../env/index.ts'
import { shape } from '../env/index.ts'
import type { ShapeOf } from '../env/index.ts'
import { CERTIFICATE_BYTES_MAX, CHAIN_COUNT_MAX } from './certificate.ts'
import { instanceClaimShape } from './instances.ts'
import { NAME_CHARS_MAX } from './names.ts'
import { exactBytes, fingerprint, nodeNameShape } from './shapes.ts'
import { TICKET_SECRET_BYTES } from './ticket.ts'

/** What each side of a new connection presents. The certificate chain starts with the leaf. */
export type Presented = ShapeOf<typeof presented>

/**
 * A request to join with a ticket, which any peer may send. The connection proves possession of the node key, and a
 * signature proves possession of the user key.
 */
export type JoinRequest = ShapeOf<typeof joinRequest>

/** The part of a join request that says who wants to join. */
export type JoinApplication = ShapeOf<typeof joinApplication>

/** The user who joins with a node. `proof` is their signature over `possession`. */
export type UserRequest = ShapeOf<typeof userRequest>

export function parsePresented(value: unknown): Presented {
  return presented(value, 'admission')
}

export function parseJoinRequest(value: unknown): JoinRequest {
  return joinRequest(value, 'join request')
}

/** The context under which a user signs `possession`. */
export const POSSESSION_CONTEXT = 'roost/join/possession/1'

/**
 * Returns the value that a user signs as proof of possession. It is bound to the grid, the node and the hash of the
 * ticket's secret (if there is a ticket), so that another node cannot reuse the proof.
 */
export function possession(of: { fingerprint: string; node: string; name: string; ticket?: Uint8Array }): Plain {
  return { fingerprint: of.fingerprint, node: of.node, name: of.name, ticket: of.ticket }
}

const certificates = shape.list(shape.bytes(CERTIFICATE_BYTES_MAX), CHAIN_COUNT_MAX)

/** The part of `Presented` that is checked against the roster. */
export const presentedCertificatesShape = shape.record({ certificates })

const presented = shape.record({
  certificates,
  /** The digest of the peer's roster. */
  roster: shape.text(43),
  /** Identifies this run of the daemon. */
  instance: instanceClaimShape,
})

const userRequest = shape.record({ id: shape.peerId, name: shape.text(NAME_CHARS_MAX), proof: exactBytes(64) })

export const joinApplicationFields = {
  fingerprint,
  nodeName: nodeNameShape,
  /** The node's signature from `signConsent`. Absent for a guest. */
  consent: shape.optional(shape.text(86)),
  user: shape.optional(userRequest),
}
const joinApplication = shape.record(joinApplicationFields)

const joinRequest = shape.union({
  redeem: shape.record({ ...joinApplicationFields, secret: exactBytes(TICKET_SECRET_BYTES) }),
  /** Like `redeem`, with the hash of the secret and a signature by the key that it derives. */
  claim: shape.record({
    ...joinApplicationFields,
    /** Whether only the user joins, through the shared daemon of a node that is already in the grid. */
    isGuest: shape.optional(shape.boolean),
    ticket: exactBytes(32),
    claim: exactBytes(64),
  }),
})
