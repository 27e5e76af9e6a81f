import { shape, type PeerId, type Plain } from '../../env/index.ts'
import { COMMAND_DEPTH_MAX, plain } from './plain.ts'

/** Log entries and the other persistent state of a replica. */

/**
 * A voting member. A replica picks a random incarnation whenever it starts with an empty disk. A node that lost its
 * disk is thus a new member, and the group does not rely on its earlier votes or acknowledgements.
 */
export interface Voter {
  readonly peer: PeerId
  readonly incarnation: number
}

/** The voters, and the learners, which receive the log but do not vote (dissertation 4.2.1). */
export interface GroupConfiguration {
  readonly voters: readonly Voter[]
  readonly learners: readonly PeerId[]
  /** The learners that have caught up and are kept as copies. */
  readonly standbys?: readonly PeerId[]
  /** The member that keeps the last vote among equally available ones. It is normally the group's creator. */
  readonly home?: PeerId
  /** The standbys' last known incarnations, with which one can be given a vote while it is away. */
  readonly incarnations?: readonly Voter[]
}

/** An entry's position. `atMs` is group time: the total elapsed on the monotonic clocks of successive leaders. */
interface EntryHead {
  readonly index: number
  readonly term: number
  readonly atMs: number
}

/** A client's command. `settled` is the lowest sequence number whose reply is outstanding. */
export interface CommandContent {
  readonly type: 'command'
  readonly peer: PeerId
  readonly session: number
  readonly sequence: number
  readonly settled: number
  readonly command: Exclude<Plain, undefined>
}

export type EntryContent =
  /**
   * Starts a leader's term. Committing it establishes the commit index (dissertation 6.4). For `format`, see
   * `ServiceMigration`.
   */
  | { readonly type: 'begin'; readonly format?: number }
  | { readonly type: 'members'; readonly configuration: GroupConfiguration }
  /** Opens a client session (dissertation 6.3). The entry's index is the session id. */
  | { readonly type: 'open'; readonly peer: PeerId }
  | CommandContent

export type Entry = EntryHead & EntryContent

/** The persistent state other than the log (paper, figure 2), plus the replica's incarnation. */
export interface HardState {
  readonly term: number
  readonly votedFor?: PeerId
  readonly incarnation: number
}

/** Describes a snapshot taken after the entry at `index` and `term`, stored under `id` in `chunkCount` chunks. */
export interface SnapshotMeta {
  readonly id: string
  readonly index: number
  readonly term: number
  readonly configuration: GroupConfiguration
  readonly chunkCount: number
  /** The total weight (approximate encoded bytes) of the chunks. */
  readonly weight: number
}

/**
 * The maximum number of voters in a group. Seven voters tolerate three failures. More would slow every commit for
 * little gain.
 */
export const VOTERS_MAX = 7
export const LEARNERS_MAX = 4
/** The maximum weight (approximate encoded bytes) of a command or reply. */
export const COMMAND_WEIGHT_MAX = 65_536
const SNAPSHOT_ID_CHARS_MAX = 128

const voter = shape.record({ peer: shape.peerId, incarnation: shape.integer() })
const configuration = shape.record({
  voters: shape.list(voter, VOTERS_MAX),
  learners: shape.list(shape.peerId, LEARNERS_MAX),
  standbys: shape.optional(shape.list(shape.peerId, LEARNERS_MAX)),
  home: shape.optional(shape.peerId),
  incarnations: shape.optional(shape.list(voter, LEARNERS_MAX)),
})
const head = { index: shape.integer(1), term: shape.integer(1), atMs: shape.real }

/** Reads an entry, from a peer or from the disk. */
export const readEntry: shape.Shape<Entry> = shape.union({
  begin: shape.record({ ...head, format: shape.optional(shape.integer()) }),
  members: shape.record({ ...head, configuration }),
  open: shape.record({ ...head, peer: shape.peerId }),
  command: shape.record({
    ...head,
    peer: shape.peerId,
    session: shape.integer(),
    sequence: shape.integer(),
    settled: shape.integer(),
    command: plain(COMMAND_WEIGHT_MAX, COMMAND_DEPTH_MAX) as shape.Shape<NonNullable<Plain>>,
  }),
})

export const readHardState: shape.Shape<HardState> = shape.record({
  term: shape.integer(),
  votedFor: shape.optional(shape.peerId),
  incarnation: shape.integer(),
})

export const readSnapshotMeta: shape.Shape<SnapshotMeta> = shape.record({
  id: shape.text(SNAPSHOT_ID_CHARS_MAX),
  index: shape.integer(1),
  term: shape.integer(1),
  configuration,
  chunkCount: shape.integer(1),
  weight: shape.integer(),
})

/** Compares index and term. By log matching (paper 5.3), entries that agree on both are identical. */
export function hasSameIndexAndTerm(one: EntryHead, other: EntryHead): boolean {
  return one.index === other.index && one.term === other.term
}

export function isVoter({ voters }: GroupConfiguration, peer: PeerId): boolean {
  return voters.some((voter) => voter.peer === peer)
}

/** Returns all voters and learners. */
export function peersOf({ voters, learners }: GroupConfiguration): PeerId[] {
  return [...voters.map(({ peer }) => peer), ...learners]
}

/** Returns the members that have a full copy: the voters and standbys. */
export function replicasOf(configuration: GroupConfiguration | undefined): PeerId[] {
  const { voters = [], standbys = [] } = configuration ?? {}
  return [...voters.map(({ peer }) => peer), ...standbys]
}

/** Returns the learners that have yet to catch up. */
export function joinersOf(configuration: GroupConfiguration | undefined): PeerId[] {
  const { learners = [], standbys = [] } = configuration ?? {}
  return learners.filter((peer) => !standbys.includes(peer))
}
