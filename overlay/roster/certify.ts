import { shape, type CallWire, type ShapeOf } from '../env/index.ts'
import { parseJoinReply, type JoinReply } from '../vo/index.ts'
import { ROSTER_MESSAGE_BYTES_MAX } from './pull.ts'
import { rosterStatementShape } from './statement.ts'

const request = shape.record({
  node: shape.peerId,
  member: shape.optional(shape.peerId),
  /** The latest statements, in case gossip has not delivered the admission yet. */
  statements: shape.list(rosterStatementShape, 256),
})
export type CertifyRequest = ShapeOf<typeof request>

/** Asks the first machine to certify keys that the roster lists. Only daemons of the first release need the result. */
export const certifyWire: CallWire<CertifyRequest, JoinReply> = {
  id: '/roost/certify/1',
  messageBytesMax: ROSTER_MESSAGE_BYTES_MAX,
  parseRequest: (value) => request(value, 'request'),
  parseReply: parseJoinReply,
}
