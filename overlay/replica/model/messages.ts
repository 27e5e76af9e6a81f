import { shape, type Plain, type Wire } from '../../env/index.ts'
import { readEntry, readSnapshotMeta, type Entry, type SnapshotMeta } from './entry.ts'
import { plain } from './plain.ts'

/**
 * Raft messages. `round` numbers a leader's heartbeat rounds. By echoing it, a follower confirms the leadership for
 * reads (dissertation 6.4). `incarnation` is the sender's, except in `ask-vote`, where it is the receiver's according
 * to the candidate's configuration.
 */
export type ReplicaMessage =
  /** AppendEntries (paper 5.3). `commit` applies only as far as the receiver's log is known to match. */
  | {
      readonly type: 'append'
      readonly group: string
      readonly term: number
      readonly round: number
      readonly prevIndex: number
      readonly prevTerm: number
      readonly commit: number
      readonly entries: readonly Entry[]
    }
  /** The heartbeats ("beats" on the wire) of all groups in which the sender leads the receiver. */
  | { readonly type: 'beats'; readonly beats: readonly Heartbeat[] }
  /** Replies to appends and heartbeats, batched across groups. A higher term makes the leader step down. */
  | { readonly type: 'acks'; readonly acks: readonly Ack[] }
  /** Rejects an append at `prevIndex`. The hint is the follower's last entry that may match (paper, end of 5.3). */
  | {
      readonly type: 'mismatch'
      readonly group: string
      readonly term: number
      readonly round: number
      readonly prevIndex: number
      readonly hintIndex: number
      readonly hintTerm: number
      readonly incarnation: number
    }
  /**
   * RequestVote (paper 5.2), or PreVote if `pre` is set (dissertation 9.6). `handed` marks an election started by a
   * leadership transfer (3.10).
   */
  | {
      readonly type: 'ask-vote'
      readonly group: string
      readonly term: number
      readonly pre: boolean
      readonly handed: boolean
      readonly lastIndex: number
      readonly lastTerm: number
      readonly incarnation: number
    }
  | {
      readonly type: 'vote'
      readonly group: string
      readonly term: number
      readonly pre: boolean
      readonly granted: boolean
      readonly incarnation: number
    }
  /** InstallSnapshot (paper 7), one chunk. */
  | {
      readonly type: 'chunk'
      readonly group: string
      readonly term: number
      readonly round: number
      readonly snapshot: SnapshotMeta
      readonly number: number
      readonly chunk: Exclude<Plain, undefined>
    }
  /** Acknowledges that all chunks before `next` are on disk. At `chunkCount` the snapshot is installed. */
  | {
      readonly type: 'chunk-ack'
      readonly group: string
      readonly term: number
      readonly snapshotId: string
      readonly next: number
      readonly incarnation: number
    }
  /** TimeoutNow (dissertation 3.10): start an election immediately. */
  | { readonly type: 'take-over'; readonly group: string; readonly term: number }
  /** The committed configuration at this index no longer includes the receiver. */
  | { readonly type: 'removed'; readonly group: string; readonly configurationIndex: number }

export interface Heartbeat {
  readonly group: string
  readonly term: number
  readonly round: number
  readonly commit: number
  /** Set for a departing member once the votes are settled: whether the group has no majority without it. */
  readonly isNeeded?: boolean
}

/** The sender's log matches the leader's up to `verified`, and is on its disk up to `match`. */
export interface Ack {
  readonly group: string
  readonly term: number
  readonly round: number
  readonly verified: number
  readonly match: number
  readonly incarnation: number
  /** Set if the sender is about to stop or sleep. */
  readonly isDeparting?: boolean
  /** Set if it then wants to give up its vote, even as a server. */
  readonly isYielding?: boolean
  /** Set if its node has work that depends on the group. */
  readonly isUsing?: boolean
}

/** The maximum number of groups per node. */
export const GROUP_COUNT_MAX = 1_024
export const GROUP_CHARS_MAX = 64
export const APPEND_COUNT_MAX = 1_024
/** The maximum weight of a snapshot chunk, including the envelope around the service's data. */
const CHUNK_WEIGHT_MAX = 262_144
/**
 * The size limit for a Raft message. It stays within the codec's limits of 1 MiB and 200,000 values, since each value
 * weighs at least 2.
 */
const MESSAGE_BYTES_MAX = 393_216

const group = shape.text(GROUP_CHARS_MAX)
const number = shape.integer()
const flag = shape.optional(shape.boolean)
const each = { group, term: number, round: number }
const readMessage = shape.union({
  append: shape.record({
    ...each,
    prevIndex: number,
    prevTerm: number,
    commit: number,
    entries: shape.list(readEntry, APPEND_COUNT_MAX),
  }),
  beats: shape.record({
    beats: shape.list(shape.record({ ...each, commit: number, isNeeded: flag }), GROUP_COUNT_MAX),
  }),
  acks: shape.record({
    acks: shape.list(
      shape.record({
        ...each,
        verified: number,
        match: number,
        incarnation: number,
        isDeparting: flag,
        isYielding: flag,
        isUsing: flag,
      }),
      GROUP_COUNT_MAX,
    ),
  }),
  mismatch: shape.record({
    ...each,
    prevIndex: number,
    hintIndex: number,
    hintTerm: number,
    incarnation: number,
  }),
  'ask-vote': shape.record({
    group,
    term: number,
    pre: shape.boolean,
    handed: shape.boolean,
    lastIndex: number,
    lastTerm: number,
    incarnation: number,
  }),
  vote: shape.record({ group, term: number, pre: shape.boolean, granted: shape.boolean, incarnation: number }),
  chunk: shape.record({
    ...each,
    snapshot: readSnapshotMeta,
    number,
    chunk: plain(CHUNK_WEIGHT_MAX) as shape.Shape<NonNullable<Plain>>,
  }),
  'chunk-ack': shape.record({
    group,
    term: number,
    snapshotId: shape.text(128),
    next: number,
    incarnation: number,
  }),
  'take-over': shape.record({ group, term: number }),
  removed: shape.record({ group, configurationIndex: number }),
})

export const replicaWire: Wire<ReplicaMessage> = {
  id: '/roost/replica/1',
  messageBytesMax: MESSAGE_BYTES_MAX,
  parse: (value) => readMessage(value, 'message') as ReplicaMessage,
}

/** A message that concerns a single group. */
export type GroupMessage = Exclude<ReplicaMessage, { readonly type: 'beats' | 'acks' }>

export type MessageTo<Type extends ReplicaMessage['type']> = ReplicaMessage & { readonly type: Type }
