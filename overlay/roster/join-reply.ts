import { shape, type ShapeOf } from '../env/index.ts'
import { CERTIFICATE_BYTES_MAX } from '../vo/index.ts'
import { rosterPageShape } from './pull.ts'
import { ticketLabelsShape } from './statement.ts'

/** The reply to a join or a login. The node and its user then sign their own certificates. */
export const joinReplyShape = shape.record({
  /** The authority's certificate, whose key has the grid's fingerprint. */
  authority: shape.bytes(CERTIFICATE_BYTES_MAX),
  /** The start of the roster, which includes the trust anchor. */
  roster: rosterPageShape,
  labels: ticketLabelsShape,
  /** False if only the machine was admitted. */
  isMember: shape.boolean,
})
export type JoinReply = ShapeOf<typeof joinReplyShape>
