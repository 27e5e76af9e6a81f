/**
 * The client side of the two kad-dht requests that route a lookup (libp2p's specification, kad-dht/README.md, "RPC
 * messages"). kad-dht's own client parses, stores and queues each of the 20 nodes in a reply, which costs several times
 * as much as the request. A lookup needs only the few that it asks next.
 */
import type { AbortOptions, PeerId as Libp2pPeerId, Stream } from '@libp2p/interface'
import { peerIdFromMultihash } from '@libp2p/peer-id'
import { lpStream } from '@libp2p/utils'
import { varint } from 'multiformats'
import { decode as decodeMultihash } from 'multiformats/hashes/digest'
import { BoundedMap, RoostError } from '../../../overlay/index.ts'

const REQUEST_TYPES = { 'get-providers': 3, 'find-node': 4 } as const
/** The field numbers of the protobuf messages `Message` and `Peer`. */
const FIELD = { type: 1, key: 2, closer: 8, providers: 9, id: 1, addresses: 2 } as const
const WIRE_TYPE = { varint: 0, bytes: 2 } as const
/** kad-dht's limit. */
const REPLY_BYTES_MAX = 4_194_304
const ID_BYTES_MAX = 64

/** Parsed ids, by their bytes. Writing an id in base 58 is slow, and an id caches that. */
const IDS_COUNT_MAX = 4_096
const parsedIds = new BoundedMap<string, Libp2pPeerId>(IDS_COUNT_MAX)

export interface RoutingRequest {
  readonly type: keyof typeof REQUEST_TYPES
  readonly key: Uint8Array
}

export interface RoutingReply {
  readonly closer: readonly Contact[]
  readonly providers: readonly Contact[]
}

export interface Contact {
  readonly id: Libp2pPeerId
  /** Multiaddrs that have not been checked yet. */
  readonly addresses: readonly (Uint8Array | string)[]
}

/** Sends a request on a new stream, and closes it. Rejects if the reply is late or malformed. */
export async function exchange(stream: Stream, request: RoutingRequest, options: AbortOptions): Promise<RoutingReply> {
  try {
    const frames = lpStream(stream, { maxDataLength: REPLY_BYTES_MAX })
    await frames.write(encodeRequest(request), options)
    const reply = decodeReply((await frames.read(options)).subarray())
    stream.close(options).catch((thrown: Error) => stream.abort(thrown))
    return reply
  } catch (thrown) {
    stream.abort(thrown as Error)
    throw thrown
  }
}

function encodeRequest({ type, key }: RoutingRequest): Uint8Array {
  const length = varint.encodeTo(key.length, new Uint8Array(varint.encodingLength(key.length)))
  const [typeTag, keyTag] = [8 * FIELD.type + WIRE_TYPE.varint, 8 * FIELD.key + WIRE_TYPE.bytes]
  return Uint8Array.of(typeTag, REQUEST_TYPES[type], keyTag, ...length, ...key)
}

/** Parses a reply. Throws if it is malformed. */
export function decodeReply(bytes: Uint8Array): RoutingReply {
  const fields = byteFieldsOf(bytes)
  const contactsIn = (field: number): Contact[] => (fields.get(field) ?? []).map(decodeContact)
  return { closer: contactsIn(FIELD.closer), providers: contactsIn(FIELD.providers) }
}

function decodeContact(bytes: Uint8Array): Contact {
  const fields = byteFieldsOf(bytes)
  const multihash = fields.get(FIELD.id)?.at(-1)
  if (multihash === undefined || multihash.length > ID_BYTES_MAX) throw malformed()
  const name = Buffer.from(multihash).toString('latin1')
  // The copy keeps the cache from holding on to the whole reply.
  const id = parsedIds.get(name) ?? peerIdFromMultihash(decodeMultihash(Uint8Array.from(multihash)))
  parsedIds.renew(name, id)
  return { id, addresses: fields.get(FIELD.addresses) ?? [] }
}

/** Returns the length-delimited fields of a protobuf message by number, and skips its integers. */
function byteFieldsOf(bytes: Uint8Array): Map<number, Uint8Array[]> {
  const fields = new Map<number, Uint8Array[]>()
  let offset = 0
  const readVarint = (): number => {
    const [value, length] = varint.decode(bytes, offset)
    offset += length
    return value
  }
  while (offset < bytes.length) {
    const tag = readVarint()
    const value = readVarint()
    if (tag % 8 === WIRE_TYPE.varint) continue
    if (tag % 8 !== WIRE_TYPE.bytes || value > bytes.length - offset) throw malformed()
    const field = Math.floor(tag / 8)
    const values = fields.get(field) ?? []
    values.push(bytes.subarray(offset, offset + value))
    fields.set(field, values)
    offset += value
  }
  return fields
}

function malformed(): RoostError {
  return new RoostError('MESSAGE_MALFORMED', 'the reply to a DHT request is malformed')
}
