import type { Plain } from '../env/index.ts'
import { shape } from '../env/index.ts'
import type { ShapeOf } from '../env/index.ts'
import { CERTIFICATE_BYTES_MAX, CHAIN_COUNT_MAX } from './certificate.ts'
import { instanceClaimShape } from './instances.ts'
import { NAME_CHARS_MAX } from './names.ts'
import { exactBytes, fingerprint, nodeNameShape } from './shapes.ts'
import { TICKET_SECRET_BYTES } from './ticket.ts'

/**
 * The only protocol open to a peer before admission, in which each side of a new connection presents its certificate. A
 * join request carries a ticket's secret or an old certificate, and the reply carries new certificates. The connection
 * proves possession of the node key, and a signature proves possession of the user key.
 */
export const JOIN_PROTOCOL = '/roost/join/1'

/** The certificate chain that a peer presents, leaf first. */
export type Presented = ShapeOf<typeof presented>

/** A request over `JOIN_PROTOCOL`. */
export type JoinRequest = ShapeOf<typeof joinRequest>

/** The DER certificates issued for a join request. `member` is present if the request named a user. */
export type JoinReply = ShapeOf<typeof joinReply>

/** A user's certificate request. `proof` is their signature over `possession`. */
export type UserRequest = ShapeOf<typeof userRequest>

export function parsePresented(value: unknown): Presented {
  return presented(value, 'admission')
}

export function parseJoinRequest(value: unknown): JoinRequest {
  return joinRequest(value, 'join request')
}

export function parseJoinReply(value: unknown): JoinReply {
  return joinReply(value, 'join reply')
}

/** The context under which a user signs `possession`. */
export const POSSESSION_CONTEXT = 'roost/join/possession/1'

/**
 * Returns the value that a user signs as proof of possession. It is bound to the grid, the node and the hash of the
 * ticket's secret (absent for a renewal), so that another node cannot reuse the proof.
 */
export function possession(of: { fingerprint: string; node: string; name: string; ticket?: Uint8Array }): Plain {
  return { fingerprint: of.fingerprint, node: of.node, name: of.name, ticket: of.ticket }
}

const certificate = shape.bytes(CERTIFICATE_BYTES_MAX)

const presented = shape.record({
  certificates: shape.list(certificate, CHAIN_COUNT_MAX),
  /** The digest of the peer's roster. Absent in the first release. */
  roster: shape.optional(shape.text(43)),
  /** Identifies this run of the daemon. Absent in the first release. */
  instance: shape.optional(instanceClaimShape),
})

/** Whether the sender keeps a roster, and so can do without certificates from the authority. */
const hasRoster = shape.optional(shape.boolean)

/** The node's signature from `signConsent`. Absent for a guest, and in the first release. */
const consent = shape.optional(shape.text(86))

const userRequest = shape.record({
  id: shape.peerId,
  name: shape.text(NAME_CHARS_MAX),
  proof: exactBytes(64),
  /** The current certificate, for a renewal. */
  certificate: shape.optional(certificate),
})

const joinRequest = shape.union({
  redeem: shape.record({
    fingerprint,
    hasRoster,
    nodeName: nodeNameShape,
    consent,
    secret: exactBytes(TICKET_SECRET_BYTES),
    user: shape.optional(userRequest),
  }),
  /** Like `redeem`, with the hash of the secret and a signature by the key that it derives. */
  claim: shape.record({
    /** Whether only the user joins, through the shared daemon of a node that is already in the grid. */
    isGuest: shape.optional(shape.boolean),
    fingerprint,
    hasRoster,
    nodeName: nodeNameShape,
    consent,
    ticket: exactBytes(32),
    claim: exactBytes(64),
    user: shape.optional(userRequest),
  }),
  renew: shape.record({
    fingerprint,
    hasRoster,
    nodeName: nodeNameShape,
    consent,
    certificate,
    user: shape.optional(userRequest),
  }),
})

const joinReply = shape.record({
  authority: certificate,
  node: certificate,
  member: shape.optional(certificate),
})
