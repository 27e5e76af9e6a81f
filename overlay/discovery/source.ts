import type { Descriptor } from '../descriptor/index.ts'
import type { AbortSignalLike, PeerId } from '../env/index.ts'
import type { Plan } from '../layout/index.ts'

/** Provides candidates for a search: local ones immediately, then those from other cells on demand. */
export interface CandidateSource {
  /** Creates a candidate stream. It does nothing until the first call to `more`. */
  seek(plan: Plan, options: SeekOptions): CandidateStream
}

export interface SeekOptions {
  /** The query text sent to other nodes. */
  readonly where: string
  /** The number of nodes that the query needs, which limits the size of replies. */
  readonly wantedCount: number
  /** Whether the search will run again soon, so that a match that one reply hides is only delayed. */
  readonly isRepeated?: boolean
  /** The search's deadline, in `nowMs` time. */
  readonly deadlineMs: number
  /** Aborts when the search ends for any reason. The source then stops, and late results are ignored. */
  readonly signal: AbortSignalLike
  /** Nodes to exclude. */
  readonly except: ReadonlySet<PeerId>
  /** Receives verified descriptors that the plan admits, at any time and in random order. Duplicates are ignored. */
  onFound(descriptors: readonly Descriptor[]): void
  /** Receives the examined nodes that the plan rules out. */
  onRuledOut(peers: readonly PeerId[]): void
}

export interface CandidateStream {
  /**
   * Requests `count` more candidates. Resolves when they are delivered, none is left or the search ends. A call that
   * delivers nothing new is the last. Calls must not overlap.
   */
  more(count: number): Promise<void>
  /** Whether all possible candidates have been delivered. */
  readonly isExhausted: boolean
  /** The statistics so far. */
  readonly stats: SourceStats
}

/** Statistics about how a search's candidates were found. */
export interface SourceStats {
  /** The attributes of the searched grouping, or none if home cells were searched. */
  readonly grouping: readonly string[]
  /** The number of cells searched, by asking `contactCount` other nodes in `roundTripCount` sequential round trips. */
  readonly cellCount: number
  readonly contactCount: number
  readonly roundTripCount: number
  /** The number of examined descriptors that came from local tables. */
  readonly heldCount: number
  /** The number of regions for which no node answered. */
  readonly failedCount: number
  /** How many cells the query was expected to touch. */
  readonly estimatedCells?: number
}

/** The candidates that a stream has delivered, and its state at the end. */
export interface Swept extends Pick<CandidateStream, 'isExhausted' | 'stats'> {
  readonly descriptors: readonly Descriptor[]
}
