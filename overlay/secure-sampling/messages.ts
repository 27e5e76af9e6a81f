import { DESCRIPTOR_BYTES_MAX, readDescriptor, type Descriptor } from '../descriptor/index.ts'
import { shape, type Env, type PeerId, type Wire } from '../env/index.ts'
import { readContact, type Contact } from '../sampling/index.ts'
import { readRegistration, type Registration } from './registration.ts'

/**
 * On the wire, the protocol is named "guests" and a registration is a `visit`. A member of the target cell accepts it
 * with `welcome`; other nodes `refer` to closer ones. `ask` is a lookup without a registration.
 *
 * Within a cell, `push` carries registrations to forward and `give` carries requested ones. For anti-entropy, A sends a
 * `summary`, and B always replies with its `holdings` in the buckets that differ. A then gives what B lacks and sends
 * `want` for the rest. `check` is a liveness check. `seed` travels to the cell of a newcomer's bootstrap peer.
 * `round` matches a reply to its request.
 */
export type GuestsMessage =
  | { readonly type: 'visit'; readonly round: number; readonly visit: Registration }
  | { readonly type: 'welcome'; readonly round: number }
  | { readonly type: 'ask'; readonly round: number; readonly key: number }
  | { readonly type: 'refer'; readonly round: number; readonly descriptors: readonly Descriptor[] }
  | {
      readonly type: 'push'
      readonly visits: readonly Registration[]
      /** The recipient need not forward these. */
      readonly isLast?: boolean | undefined
    }
  | { readonly type: 'give'; readonly visits: readonly Registration[] }
  | {
      readonly type: 'summary'
      /** The sender's key. Its home cell is the first `depth` bits. */
      readonly key: number
      readonly depth: number
      /** A signed 32-bit digest for each bucket. */
      readonly digests: readonly number[]
      /** Unix time by the sender's clock. */
      readonly wallMs: number
    }
  | {
      readonly type: 'holdings'
      /** The key and depth from the summary being answered. */
      readonly key: number
      readonly depth: number
      readonly buckets: readonly number[]
      readonly hashes: readonly number[]
      readonly wallMs: number
    }
  | { readonly type: 'want'; readonly hashes: readonly number[] }
  | { readonly type: 'seed'; readonly contact: Contact }
  | { readonly type: 'check'; readonly round: number }
  | { readonly type: 'alive'; readonly round: number }

/** The maximum number of nodes in one referral. */
export const REFERRED_COUNT_MAX = 8
/** The maximum number of registrations per message. More are split across messages. */
export const REGISTRATION_COUNT_MAX = 16
export const BUCKET_COUNT = 32
/** The limits on hashes and registrations per exchange. The remainder waits for the next one. */
export const HASH_COUNT_MAX = 1_024
export const WANT_COUNT_MAX = 128

const int32 = shape.integer(-0x8000_0000, 0x7fff_ffff)
const round = shape.integer()
const cell = { key: int32, depth: shape.integer(0, 32) }
const wallMs = shape.integer()
const registrations = shape.list(readRegistration, REGISTRATION_COUNT_MAX)
const readMessage = shape.union({
  visit: shape.record({ round, visit: readRegistration }),
  welcome: shape.record({ round }),
  ask: shape.record({ round, key: int32 }),
  refer: shape.record({ round, descriptors: shape.list(readDescriptor, REFERRED_COUNT_MAX) }),
  push: shape.record({ visits: registrations, isLast: shape.optional(shape.boolean) }),
  give: shape.record({ visits: registrations }),
  summary: shape.record({ ...cell, digests: shape.list(int32, BUCKET_COUNT), wallMs }),
  holdings: shape.record({
    ...cell,
    buckets: shape.list(shape.integer(0, BUCKET_COUNT - 1), BUCKET_COUNT),
    hashes: shape.list(int32, HASH_COUNT_MAX),
    wallMs,
  }),
  want: shape.record({ hashes: shape.list(int32, WANT_COUNT_MAX) }),
  seed: shape.record({ contact: readContact }),
  check: shape.record({ round }),
  alive: shape.record({ round }),
})

export const guestsWire: Wire<GuestsMessage> = {
  id: '/roost/guests/1',
  messageBytesMax: REGISTRATION_COUNT_MAX * (DESCRIPTOR_BYTES_MAX + 128) + 1_024,
  parse: (value) => readMessage(value, 'message'),
}

export type SecureSamplingTimer =
  | { readonly type: 'cycle' }
  | { readonly type: 'push' }
  | { readonly type: 'unanswered'; readonly round: number }

export type SecureSamplingEvent =
  /** A verified registration arrived. Unless `isFresh`, it came by anti-entropy and may be minutes old. */
  | { readonly type: 'came'; readonly descriptor: Descriptor; readonly isFresh: boolean }
  /** A referral contained this verified descriptor. */
  | { readonly type: 'met'; readonly descriptor: Descriptor; readonly from: PeerId }
  /** A newcomer has joined through this contact, which may belong in the home cell. */
  | { readonly type: 'seed'; readonly contact: Contact }
  /** The result of a liveness check on a node in the view. */
  | { readonly type: 'alive'; readonly descriptor: Descriptor }
  | { readonly type: 'silent'; readonly peer: PeerId }
  /** A peer's message was rejected. */
  | { readonly type: 'refused'; readonly peer: PeerId; readonly reason: string }

export type SecureSamplingEnv = Env<GuestsMessage, SecureSamplingTimer, SecureSamplingEvent>
