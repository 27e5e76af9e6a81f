import { shape, type ShapeOf } from '../env/index.ts'
import { CERTIFICATE_BYTES_MAX } from '../vo/index.ts'
import { rosterPageShape } from './pull.ts'
import { ticketLabelsShape } from './statement.ts'

const certificate = shape.bytes(CERTIFICATE_BYTES_MAX)

/** A `JoinReply` to a request with `hasRoster`. If it lacks certificates, the node and its user sign their own. */
export const rosterJoinReplyShape = shape.record({
  authority: certificate,
  node: shape.optional(certificate),
  member: shape.optional(certificate),
  /** The start of the roster, which includes the trust anchor. Absent in a reply from the first release. */
  roster: shape.optional(rosterPageShape),
  labels: shape.optional(ticketLabelsShape),
  /** False if the ticket admits only the machine. */
  isMember: shape.optional(shape.boolean),
})
export type RosterJoinReply = ShapeOf<typeof rosterJoinReplyShape>
