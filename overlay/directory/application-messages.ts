import { LIVE_EXPRESSION_CHARS_MAX } from '../live/index.ts'
import { shape } from '../env/index.ts'
import type { CallWire, Crypto, ShapeOf } from '../env/index.ts'
import {
  APPLICATION_NAME_CHARS_MAX,
  INSTANCE_CHARS_MAX,
  OWNER_CHARS_MAX,
  applicationName,
  signedApplicationRecord,
} from './application-record.ts'

/**
 * The application directory is sharded by a hash of the name. A shard is replicated on the nodes closest to its key in
 * the DHT. Publishers write to those nodes, and readers query them by name or by expression.
 */

/**
 * The number of shards in the application directory. More shards spread the load in a large grid, but a full scan has
 * to contact more nodes.
 */
export const SHARDS_COUNT = 16
/** The maximum number of records in a put. A record is typically 1 KB and at most 16 KB. */
export const PUT_RECORDS_COUNT_MAX = 16
/** The maximum number of records in a page, subject to `PAGE_BYTES_MAX`. */
export const PAGE_RECORDS_COUNT_MAX = 64
export const PAGE_BYTES_MAX = 229_376
/** An identity (`identityOf`): a name, an owner, a peer id and an instance. */
const IDENTITY_CHARS_MAX = APPLICATION_NAME_CHARS_MAX + OWNER_CHARS_MAX + 64 + INSTANCE_CHARS_MAX + 3
const MESSAGE_BYTES_MAX = 262_144

const shardNumber = shape.integer(0, SHARDS_COUNT - 1)
/** A pagination cursor: the position after this identity in this shard. */
const cursor = shape.record({ shard: shardNumber, identity: shape.text(IDENTITY_CHARS_MAX) })

const request = shape.union({
  /** The sender's own records. */
  put: shape.record({ records: shape.list(signedApplicationRecord, PUT_RECORDS_COUNT_MAX) }),
  /**
   * Reads a page from these shards, in order, optionally for one owner. A read by name includes withdrawals. With a
   * name and no shards, it reads the node's own publications.
   */
  read: shape.record({
    shards: shape.list(shardNumber, SHARDS_COUNT),
    name: shape.optional(applicationName),
    owner: shape.optional(shape.text(OWNER_CHARS_MAX)),
    where: shape.optional(shape.text(LIVE_EXPRESSION_CHARS_MAX)),
    /** The cursor from the previous page. */
    after: shape.optional(cursor),
  }),
})

const reply = shape.union({
  /** The result for each record of a put: an error code, or the empty string if it was stored. */
  taken: shape.record({ refusals: shape.list(shape.text(64), PUT_RECORDS_COUNT_MAX) }),
  /** `next` is present if more records may follow. */
  page: shape.record({
    records: shape.list(signedApplicationRecord, PAGE_RECORDS_COUNT_MAX),
    next: shape.optional(cursor),
  }),
})

export type ApplicationRequest = ShapeOf<typeof request>
export type ApplicationReply = ShapeOf<typeof reply>
export type Cursor = ShapeOf<typeof cursor>

export const applicationsWire: CallWire<ApplicationRequest, ApplicationReply> = {
  id: '/roost/applications/1',
  messageBytesMax: MESSAGE_BYTES_MAX,
  parseRequest: (value) => request(value, 'request'),
  parseReply: (value) => reply(value, 'reply'),
}

/** Returns the shard that stores a name. */
export function shardOf(name: string, vo: string, crypto: Pick<Crypto, 'hash'>): number {
  return crypto.hash(['application', vo, name])[0]! % SHARDS_COUNT
}

/** Returns a shard's key in the DHT. */
export function shardKey(shard: number, vo: string, crypto: Pick<Crypto, 'hash'>): Uint8Array {
  return crypto.hash(['applications', vo, shard])
}
