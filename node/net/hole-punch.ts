import { isIP } from 'node:net'
import { RoostError, shape, type CallWire } from '../../overlay/index.ts'

/** A request to punch a hole, and its reply: the sender's socket as seen from outside its NAT. */
export interface PunchMessage {
  readonly host: string
  readonly port: number
}

const readFields = shape.record({ host: shape.text(45), port: shape.integer(1, 65_535) })
/** Unspecified, loopback, IPv4-mapped, link-local and scoped addresses, which no NAT has on its outside. */
const NOT_EXTERNAL = /^(0|:|127\.|169\.254\.|fe[89ab])|%/i

function read(value: unknown, name: string): PunchMessage {
  const message = readFields(value, name)
  if (isExternal(message.host)) return message
  throw new RoostError('MESSAGE_MALFORMED', `${name}.host must be the IP address of another machine`)
}

export function isExternal(host: string): boolean {
  return isIP(host) !== 0 && !NOT_EXTERNAL.test(host)
}

export const holePunchWire: CallWire<PunchMessage, PunchMessage> = {
  id: '/roost/hole-punch/1',
  messageBytesMax: 1_024,
  parseRequest: (value) => read(value, 'request'),
  parseReply: (value) => read(value, 'reply'),
}
