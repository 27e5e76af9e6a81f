import { shape, type CallWire, type ShapeOf } from '../../overlay/index.ts'

/**
 * `ask` finds out whether the peer can spare the connection. If it agrees to `close`, it also stops sending. `isUrgent`
 * means that the sender is about to refuse new connections.
 */
const readRequest = shape.record({ step: shape.oneOf('ask', 'close'), isUrgent: shape.optional(shape.boolean) })
const readReply = shape.record({ agrees: shape.boolean })

export type TrimRequest = ShapeOf<typeof readRequest>
export type TrimReply = ShapeOf<typeof readReply>

export const trimWire: CallWire<TrimRequest, TrimReply> = {
  id: '/roost/trim/1',
  messageBytesMax: 256,
  parseRequest: (value) => readRequest(value, 'request'),
  parseReply: (value) => readReply(value, 'reply'),
}
