import { shape, type CallWire, type ShapeOf } from '../../../overlay/index.ts'

export const PADDING_BYTES_MAX = 65_536
const BITS_PER_S_MAX = 1e13

const padding = shape.optional(shape.bytes(PADDING_BYTES_MAX))
const throughput = shape.optional(
  shape.record({ bitsPerS: shape.integer(1, BITS_PER_S_MAX), isLowerBound: shape.boolean }),
)

/** A request carries a probe's padding, asks for some, or reports the rates at which the caller sends and receives. */
const readRequest = shape.record({
  padding,
  wantedBytes: shape.optional(shape.integer(0, PADDING_BYTES_MAX)),
  send: throughput,
  receive: throughput,
})
const readReply = shape.record({ padding })

export type LinkRequest = ShapeOf<typeof readRequest>
export type LinkReply = ShapeOf<typeof readReply>

export const linkWire: CallWire<LinkRequest, LinkReply> = {
  id: '/roost/link/1',
  messageBytesMax: PADDING_BYTES_MAX + 256,
  parseRequest: (value) => readRequest(value, 'request'),
  parseReply: (value) => readReply(value, 'reply'),
}
