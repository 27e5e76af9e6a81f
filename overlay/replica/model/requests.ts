import { shape, type CallWire, type PeerId, type Plain } from '../../env/index.ts'
import type { ErrorRecord } from '../../error/index.ts'
import { COMMAND_WEIGHT_MAX, VOTERS_MAX } from './entry.ts'
import { GROUP_CHARS_MAX } from './messages.ts'
import { COMMAND_DEPTH_MAX, plain } from './plain.ts'
import type { DefinedValue } from './service.ts'

/** A client request. All are safe to retry; commands are deduplicated by session and sequence number. */
export type ReplicaRequest =
  /** Opens a session. A duplicate request opens a second one, which expires unused. */
  | { readonly type: 'open'; readonly group: string }
  /** `settled`: the lowest sequence number whose reply the client still waits for. */
  | {
      readonly type: 'command'
      readonly group: string
      readonly session: number
      readonly sequence: number
      readonly settled: number
      readonly command: DefinedValue
    }
  /**
   * With `isStale`, any replica answers. With `isTombstone`, a node replies `done` if one of its tombstones has the id
   * in `query`. In both cases `group` is `KIND.NAME`.
   */
  | {
      readonly type: 'read'
      readonly group: string
      readonly query: DefinedValue
      readonly isStale?: boolean
      readonly isTombstone?: boolean
    }
  /** Changes the membership and replies after the commit. A new member is a learner until it has caught up. */
  | {
      readonly type: 'change'
      readonly group: string
      readonly action: 'add' | 'remove'
      readonly peer: PeerId
      readonly votersCountMin?: number
    }
  | { readonly type: 'hand-over'; readonly group: string; readonly to: PeerId }

export type ReplicaReply =
  | { readonly type: 'opened'; readonly session: number }
  /** `isSingleCopy`: the command was committed by a sole voter whose standbys are all away. */
  | { readonly type: 'done'; readonly result: DefinedValue; readonly isSingleCopy?: boolean }
  /** The service rejected the request. A retry gets the same error. */
  | { readonly type: 'failed'; readonly error: ErrorRecord }
  /** Retry at `leader` or another member. The request may already be in the log and may still commit. */
  | { readonly type: 'not-leader'; readonly leader?: PeerId; readonly members: readonly PeerId[] }
  /** The session is unknown. This attempt was not applied. */
  | { readonly type: 'expired' }
  /** The client has already reported that it no longer waits for this command. */
  | { readonly type: 'settled' }
  /** A limit was reached. Retry shortly. */
  | { readonly type: 'busy' }
  /** This node has no replica of the group. */
  | { readonly type: 'no-member' }

const MESSAGE_BYTES_MAX = 131_072
const ERROR_TEXT_CHARS_MAX = 4_000

const group = shape.text(GROUP_CHARS_MAX)
const number = shape.integer()
const given = plain(COMMAND_WEIGHT_MAX, COMMAND_DEPTH_MAX) as shape.Shape<NonNullable<Plain>>
const text = shape.text(ERROR_TEXT_CHARS_MAX)

const readRequest = shape.union({
  open: shape.record({ group }),
  command: shape.record({
    group,
    session: number,
    sequence: shape.integer(1),
    settled: shape.integer(1),
    command: given,
  }),
  read: shape.record({
    group,
    query: given,
    isStale: shape.optional(shape.boolean),
    isTombstone: shape.optional(shape.boolean),
  }),
  change: shape.record({
    group,
    action: shape.oneOf('add', 'remove'),
    peer: shape.peerId,
    votersCountMin: shape.optional(shape.integer(1, VOTERS_MAX)),
  }),
  'hand-over': shape.record({ group, to: shape.peerId }),
})
const readReply = shape.union({
  opened: shape.record({ session: number }),
  done: shape.record({ result: given, isSingleCopy: shape.optional(shape.boolean) }),
  failed: shape.record({
    error: shape.record({ code: text, message: text, hint: text, certain: shape.boolean }),
  }),
  'not-leader': shape.record({
    leader: shape.optional(shape.peerId),
    members: shape.list(shape.peerId, VOTERS_MAX),
  }),
  expired: shape.record({}),
  settled: shape.record({}),
  busy: shape.record({}),
  'no-member': shape.record({}),
})

export const replicaCallWire: CallWire<ReplicaRequest, ReplicaReply> = {
  id: '/roost/replica-call/1',
  messageBytesMax: MESSAGE_BYTES_MAX,
  parseRequest: (value) => readRequest(value, 'request') as ReplicaRequest,
  parseReply: (value) => readReply(value, 'reply') as ReplicaReply,
}
