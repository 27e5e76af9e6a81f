import { shape, type CallWire, type Shape, type ShapeOf } from '../env/index.ts'

const text = shape.text(4_096)
const integer = shape.integer(Number.MIN_SAFE_INTEGER)
const value: Shape<string | number | boolean> = (given, path) =>
  typeof given === 'boolean' ? given : typeof given === 'number' ? integer(given, path) : text(given, path)

const request = shape.record({
  member: shape.peerId,
  action: shape.oneOf('job.submit', 'job.reserve', 'app.publish', 'app.connect'),
  resource: shape.record({
    type: shape.oneOf('Job', 'Reservation', 'Application'),
    id: text,
    attributes: shape.table(value, { countMax: 64, keyCharsMax: 64 }),
  }),
})
const reply = shape.record({ denial: shape.optional(text) })

/** Asks a node whether its own policy would deny a request. The answer is advice for a scheduler, and grants nothing. */
export const nodePolicyWire: CallWire<ShapeOf<typeof request>, ShapeOf<typeof reply>> = {
  id: '/roost/node-policy/1',
  messageBytesMax: 16_384,
  parseRequest: (given) => request(given, 'request'),
  parseReply: (given) => reply(given, 'reply'),
}
