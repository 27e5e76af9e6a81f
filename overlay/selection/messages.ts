import { DESCRIPTOR_BYTES_MAX, readDescriptor, type Descriptor } from '../descriptor/index.ts'
import { shape, type Env, type PeerId, type Wire } from '../env/index.ts'
import { GROUPING_COUNT_MAX, readLayout, readPopularity, type Layout, type PopularitySummary } from '../layout/index.ts'

/** A claim that a node is gone as of this sequence number. */
export interface Claim {
  readonly peer: PeerId
  readonly sequence: number
  /** The node is alive, and has left only the cell that the message names. */
  readonly hasMoved?: boolean | undefined
}

/** Identifies a grouping of a layout, numbered from 1. Home cells are grouping 0 of layout 0. */
export interface CellName {
  /** `layoutId` of the layout. */
  readonly layout: number
  readonly grouping: number
}

/** A batch of updates for a cell. */
export type Updates = CellName & { readonly descriptors: readonly Descriptor[]; readonly gone: readonly Claim[] }

/** Relay scopes. The recipient forwards an update to the members that share this many leading position bits with it. */
export const RELAY_TO_ALL = 0
export const NO_RELAY = 32

/**
 * `push` carries updates to forward within a relay scope, and `give` carries requested descriptors or referrals. For
 * anti-entropy, A sends a `summary`, and B replies with its `holdings` in any buckets that differ. A then gives what B
 * lacks and sends `want` for the rest. `seek` looks up a key's cell: a member replies `found`, and other nodes give
 * closer contacts. `forward` routes a claim about a node to a member of a key's cell. In a grid of one cell, `offer`
 * names new updates by their hashes, and `fetch` asks for a `push` of them.
 */
export type SelectionMessage =
  | (Updates & {
      readonly type: 'push'
      readonly within: number
      /** Asks a relay to reply with `ack`. */
      readonly wantsAck?: boolean | undefined
      /** Asks the recipient to pass the descriptors to its successors: by this many more pushes, and then by offers. */
      readonly floodHops?: number | undefined
    })
  | { readonly type: 'offer'; readonly hashes: readonly number[] }
  | { readonly type: 'fetch'; readonly hashes: readonly number[] }
  | (CellName & { readonly type: 'ack' })
  | (Updates & { readonly type: 'give' })
  | (CellName & {
      readonly type: 'summary'
      /** The epoch and id (`newest`) of the sender's newest layout. Both are 0 if it has none. */
      readonly epoch: number
      readonly newest: number
      /** The sender's key. Its cell is the first `depth` bits. */
      readonly key: number
      readonly depth: number
      /** Asks members that have split the cell to merge it again, because one half is too small. */
      readonly isWhole?: boolean | undefined
      /** A signed 32-bit digest for each bucket. */
      readonly digests: readonly number[]
      /** A mask of the levels at which the sender has no recent contact, with bit 0 for level 0. */
      readonly vacant?: number | undefined
      /** The sender's descriptor, for a recipient outside its cell. */
      readonly own?: Descriptor | undefined
      /** The sender knows its cell, or has just asked for contacts, so a reply with few descriptors is enough. */
      readonly isBrief?: boolean | undefined
      /** The sender's attribute popularity statistics. */
      readonly asked?: PopularitySummary | undefined
    })
  | (CellName & {
      readonly type: 'holdings'
      readonly key: number
      readonly depth: number
      readonly buckets: readonly number[]
      readonly hashes: readonly number[]
    })
  | (CellName & { readonly type: 'want'; readonly hashes: readonly number[] })
  | (CellName & {
      readonly type: 'contacts'
      readonly descriptors: readonly Descriptor[]
      /** The number of cycles since each contact was last known to be alive. */
      readonly ages: readonly number[]
      /** These nodes are new and alone in their cells, so other contacts there are probably dead. */
      readonly isLone?: boolean | undefined
    })
  | (CellName & {
      readonly type: 'seek'
      readonly epoch: number
      readonly newest: number
      readonly key: number
      readonly own: Descriptor
      /** The sender needs no more contacts. */
      readonly isBrief?: boolean | undefined
    })
  | (CellName & {
      readonly type: 'found'
      readonly depth: number
      /** The sender is new or still searching, so its depth may be a guess and its member list incomplete. */
      readonly isNew?: boolean | undefined
    })
  | (CellName & {
      readonly type: 'forward'
      readonly what: 'gone' | 'doubt'
      readonly key: number
      readonly claim: Claim
      readonly hopsLeft: number
    })
  | { readonly type: 'layout'; readonly layout: Layout }

export const BUCKET_COUNT = 32
/** The limits on descriptors and claims per message. More are split across messages. */
export const DESCRIPTOR_COUNT_MAX = 16
export const CLAIM_COUNT_MAX = 64
/** The limits on hashes and requested descriptors per exchange. The remainder waits for the next one. */
export const HASH_COUNT_MAX = 1_024
export const WANT_COUNT_MAX = 512
/** The hop limit for forwarding. Each hop resolves four bits of the key. */
export const HOP_COUNT_MAX = 12
export const CONTACT_AGE_MAX = 255

const int32 = shape.integer(-0x8000_0000, 0x7fff_ffff)
const depth = shape.integer(0, 32)
const cell = { layout: shape.integer(), grouping: shape.integer(0, GROUPING_COUNT_MAX) }
const newest = { epoch: shape.integer(), newest: shape.integer() }
const claim = shape.record({ peer: shape.peerId, sequence: shape.integer(), hasMoved: shape.optional(shape.boolean) })
const descriptors = shape.list(readDescriptor, DESCRIPTOR_COUNT_MAX)
const gone = shape.list(claim, CLAIM_COUNT_MAX)
const readMessage = shape.union({
  push: shape.record({
    ...cell,
    descriptors,
    gone,
    within: shape.integer(RELAY_TO_ALL, NO_RELAY),
    wantsAck: shape.optional(shape.boolean),
    floodHops: shape.optional(shape.integer(0, HOP_COUNT_MAX)),
  }),
  offer: shape.record({ hashes: shape.list(int32, WANT_COUNT_MAX) }),
  fetch: shape.record({ hashes: shape.list(int32, WANT_COUNT_MAX) }),
  ack: shape.record(cell),
  give: shape.record({ ...cell, descriptors, gone }),
  summary: shape.record({
    ...cell,
    ...newest,
    key: int32,
    depth,
    isWhole: shape.optional(shape.boolean),
    digests: shape.list(int32, BUCKET_COUNT),
    vacant: shape.optional(int32),
    own: shape.optional(readDescriptor),
    isBrief: shape.optional(shape.boolean),
    asked: shape.optional(readPopularity),
  }),
  holdings: shape.record({
    ...cell,
    key: int32,
    depth,
    buckets: shape.list(shape.integer(0, BUCKET_COUNT - 1), BUCKET_COUNT),
    hashes: shape.list(int32, HASH_COUNT_MAX),
  }),
  want: shape.record({ ...cell, hashes: shape.list(int32, WANT_COUNT_MAX) }),
  contacts: shape.record({
    ...cell,
    descriptors,
    ages: shape.list(shape.integer(0, CONTACT_AGE_MAX), DESCRIPTOR_COUNT_MAX),
    isLone: shape.optional(shape.boolean),
  }),
  seek: shape.record({ ...cell, ...newest, key: int32, own: readDescriptor, isBrief: shape.optional(shape.boolean) }),
  found: shape.record({ ...cell, depth, isNew: shape.optional(shape.boolean) }),
  forward: shape.record({
    ...cell,
    what: shape.oneOf('gone', 'doubt'),
    key: int32,
    claim,
    hopsLeft: shape.integer(0, HOP_COUNT_MAX),
  }),
  layout: shape.record({ layout: readLayout }),
})

export const selectionWire: Wire<SelectionMessage> = {
  id: '/roost/selection/1',
  messageBytesMax: DESCRIPTOR_COUNT_MAX * DESCRIPTOR_BYTES_MAX + CLAIM_COUNT_MAX * 128 + 16_384,
  parse: (value) => readMessage(value, 'message'),
}

export type SelectionTimer =
  | (CellName & { readonly type: 'exchange' | 'push' | 'overdue' | 'acks'; readonly dueMs?: number })
  | { readonly type: 'fetched'; readonly hashes: readonly number[] }
  | { readonly type: 'cycle' }

export type SelectionEvent =
  /** A verified update for the home cell, or an unverified copy of this node's own descriptor. */
  | { readonly type: 'heard'; readonly descriptor: Descriptor; readonly from: PeerId }
  | { readonly type: 'refused'; readonly peer: PeerId; readonly reason: string }
  /** `silent`: a contact did not reply. `doubted`: another node asks for a home cell member to be probed. */
  | { readonly type: 'silent'; readonly peer: PeerId }
  | { readonly type: 'doubted'; readonly peer: PeerId }
  /** A home cell member has been removed, because this node knew it only from hearsay and a partner lacks it. */
  | { readonly type: 'unvouched'; readonly descriptor: Descriptor }
  /** Other nodes believe that this node is dead as of this sequence number. */
  | { readonly type: 'declared-dead'; readonly sequence: number }
  /** The home cell has split or merged, which changes the set of nodes to watch. */
  | { readonly type: 'rehomed' }
  /** This node has adopted a new layout. */
  | { readonly type: 'layout'; readonly layout: Layout }

export type SelectionEnv = Env<SelectionMessage, SelectionTimer, SelectionEvent>
