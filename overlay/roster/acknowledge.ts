import { shape, type CallWire, type ShapeOf } from '../env/index.ts'

const request = shape.record({ id: shape.text(43) })
const reply = shape.record({ isStored: shape.boolean })

/** Asks a node whether a statement is on its disk. The node waits briefly for gossip to deliver it. */
export const rosterAckWire: CallWire<ShapeOf<typeof request>, ShapeOf<typeof reply>> = {
  id: '/roost/roster-ack/1',
  messageBytesMax: 256,
  parseRequest: (value) => request(value, 'request'),
  parseReply: (value) => reply(value, 'reply'),
}
