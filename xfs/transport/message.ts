import { decode, encode } from 'cborg'
import { RoostError, shape, type PeerId, type Plain } from '../../overlay/index.ts'
import { checkObjectName, STORED_BYTES_MAX, type ObjectRequest } from '../protocol/index.ts'

const CAPABILITY_BYTES_MAX = 4_096

const requestShape = shape.record({
  method: shape.oneOf('get', 'put'),
  volume: shape.text(64),
  hash: shape.text(64),
  /** The capability, as CBOR in unpadded base64url. */
  capability: shape.text(Math.ceil((CAPABILITY_BYTES_MAX * 4) / 3)),
  isUnchecked: shape.optional(shape.boolean),
  isParcel: shape.optional(shape.boolean),
  base: shape.optional(shape.text(64)),
  via: shape.optional(shape.peerId),
  /** In unpadded base64url. */
  permit: shape.optional(shape.text(128)),
})

/** A request as it is encoded in a frame head or a URL. */
export type WrittenRequest = shape.ShapeOf<typeof requestShape>

export function writeRequest({ name, capability, permit, ...rest }: ObjectRequest): WrittenRequest {
  const { volume, hash } = checkObjectName(name)
  return {
    ...rest,
    volume,
    hash,
    capability: Buffer.from(encode(capability)).toString('base64url'),
    ...(permit && { permit: Buffer.from(permit).toString('base64url') }),
  }
}

/** Parses a request. Throws `MESSAGE_MALFORMED` or `USAGE` if it is invalid. */
export function parseRequest(value: unknown): ObjectRequest {
  const { volume, hash, capability, permit, ...rest } = requestShape(value, 'request')
  return {
    ...rest,
    name: checkObjectName({ volume, hash }),
    capability: read(capability),
    ...(permit && { permit: Buffer.from(permit, 'base64url') }),
  }
}

/** Decodes a capability. Invalid CBOR becomes undefined, which the capability check rejects. */
function read(capability: string): Plain {
  try {
    return decode(Buffer.from(capability, 'base64url'))
  } catch {
    return undefined
  }
}

/** Buffers an HTTP body. Stops with `MESSAGE_TOO_LARGE` as soon as it exceeds the size of an object. */
export async function readBody(body: AsyncIterable<Uint8Array> | null): Promise<Uint8Array> {
  const parts: Uint8Array[] = []
  let bytesCount = 0
  for await (const part of body ?? []) {
    bytesCount += part.length
    if (bytesCount > STORED_BYTES_MAX)
      throw new RoostError('MESSAGE_TOO_LARGE', `the body exceeds ${STORED_BYTES_MAX} bytes`)
    parts.push(part)
  }
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts, bytesCount)
}

/** Buffers and parses a JSON body sent by the node `from`. */
export async function readJson(from: PeerId, body: AsyncIterable<Uint8Array> | null): Promise<unknown> {
  const bytes = await readBody(body)
  try {
    return JSON.parse(Buffer.from(bytes).toString())
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', `node ${from} sent invalid JSON`, { cause })
  }
}
