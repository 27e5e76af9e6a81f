import { decode, encode } from 'cborg'
import { RoostError, shape, type PeerId, type Plain } from '../../overlay/index.ts'
import { checkObjectName, STORED_BYTES_MAX, type ObjectRequest } from '../protocol/index.ts'

export const CAPABILITY_BYTES_MAX = 4_096

const requestShape = shape.record({
  method: shape.oneOf('get', 'put'),
  volume: shape.text(64),
  hash: shape.text(64),
  /** CBOR in base64url, with no more characters than needed. */
  capability: shape.text(Math.ceil((CAPABILITY_BYTES_MAX * 4) / 3)),
  isUnchecked: shape.optional(shape.boolean),
})

/** As it stands in a head or a URL. */
export type WrittenRequest = shape.ShapeOf<typeof requestShape>

export function writeRequest({ name, capability, ...rest }: ObjectRequest): WrittenRequest {
  const { volume, hash } = checkObjectName(name)
  return { ...rest, volume, hash, capability: Buffer.from(encode(capability)).toString('base64url') }
}

/** What is asked for; `MESSAGE_MALFORMED` or `USAGE` where that is nothing. */
export function parseRequest(value: unknown): ObjectRequest {
  const { volume, hash, capability, ...rest } = requestShape(value, 'request')
  return { ...rest, name: checkObjectName({ volume, hash }), capability: read(capability) }
}

/** What is no CBOR is nothing, and refused as such. */
function read(capability: string): Plain {
  try {
    return decode(Buffer.from(capability, 'base64url'))
  } catch {
    return undefined
  }
}

/** What a peer has to know to open connections: a port, and the name and bytes of the key that both sides then share. */
export interface Invitation {
  readonly port: number
  readonly identity: string
  readonly key: Uint8Array
}

const invitationShape = shape.record({ port: shape.integer(1, 65_535), identity: shape.text(64), key: shape.text(64) })

export function writeInvitation({ port, identity, key }: Invitation): shape.ShapeOf<typeof invitationShape> {
  return { port, identity, key: Buffer.from(key).toString('base64url') }
}

export function parseInvitation(value: unknown): Invitation {
  const { port, identity, key } = invitationShape(value, 'invitation')
  return { port, identity, key: Buffer.from(key, 'base64url') }
}

/** A body of HTTP as one piece; `MESSAGE_TOO_LARGE` as soon as it is longer than an object, and the rest is not read. */
export async function readBody(body: AsyncIterable<Uint8Array> | null): Promise<Uint8Array> {
  const pieces: Uint8Array[] = []
  let bytesCount = 0
  for await (const piece of body ?? []) {
    bytesCount += piece.length
    if (bytesCount > STORED_BYTES_MAX)
      throw new RoostError('MESSAGE_TOO_LARGE', `a body of more than ${STORED_BYTES_MAX} bytes`)
    pieces.push(piece)
  }
  return pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces, bytesCount)
}

/** The same as JSON, which `from` sent. */
export async function readJson(from: PeerId, body: AsyncIterable<Uint8Array> | null): Promise<unknown> {
  const bytes = await readBody(body)
  try {
    return JSON.parse(Buffer.from(bytes).toString())
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', `${from} sent what is no JSON`, { cause })
  }
}
