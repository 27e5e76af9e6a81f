import { shape } from '../../overlay/index.ts'
import { checkObjectName, STORED_BYTES_MAX, type ObjectName } from '../protocol/index.ts'

/**
 * The maximum number of objects in a pack. A pack is a file with one large object or many small ones, since syncing a
 * file costs about the same whatever it holds. It consists of a 4-byte length, a JSON list of the objects, and their
 * data.
 */

export const PACKED_COUNT_MAX = 256
/** An upper bound on the size of a pack's header. */
export const LIST_BYTES_MAX = 65_536

const LENGTH_BYTES = 4

export interface NewObject {
  readonly name: ObjectName
  readonly bytes: Uint8Array
}

/** An object's position in its pack. */
export interface ObjectLocation {
  readonly name: ObjectName
  readonly from: number
  readonly bytesCount: number
}

const listShape = shape.list(
  shape.record({ volume: shape.text(64), hash: shape.text(64), bytesCount: shape.integer(0, STORED_BYTES_MAX) }),
  PACKED_COUNT_MAX,
)

/** Encodes a pack as a list of buffers, and returns the position of each object. */
export function packObjects(objects: readonly NewObject[]): {
  readonly parts: Uint8Array[]
  readonly locations: ObjectLocation[]
} {
  const list = Buffer.from(JSON.stringify(objects.map(({ name, bytes }) => ({ ...name, bytesCount: bytes.length }))))
  const length = Buffer.alloc(LENGTH_BYTES)
  length.writeUInt32BE(list.length)
  const beginning = Buffer.concat([length, list])
  return { parts: [beginning, ...objects.map(({ bytes }) => bytes)], locations: readList(beginning) }
}

/** Parses a pack's header. Throws if it is malformed. */
export function readList(beginning: Uint8Array): ObjectLocation[] {
  const bytes = Buffer.from(beginning.buffer, beginning.byteOffset, beginning.length)
  const listEnd = LENGTH_BYTES + bytes.readUInt32BE()
  const locations: ObjectLocation[] = []
  let from = listEnd
  for (const { volume, hash, bytesCount } of listShape(
    JSON.parse(bytes.toString('utf8', LENGTH_BYTES, listEnd)),
    'pack',
  )) {
    locations.push({ name: checkObjectName({ volume, hash }), from, bytesCount })
    from += bytesCount
  }
  return locations
}
