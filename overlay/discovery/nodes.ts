import type { AbortSignalLike, PeerId } from '../env/index.ts'
import type { Attributes, AttributeValue } from '../attributes/index.ts'

/** A node's state according to the failure detector. */
export type NodeState = 'alive' | 'suspect' | 'dead' | 'left'

/** The local view of a node. */
export interface NodeInfo {
  readonly id: PeerId
  /** The name chosen by the node's operator. It need not be unique. */
  readonly name: string
  readonly state: NodeState
  /** When the node was first seen in this state, in `runtime.nowMs` time. */
  readonly sinceMs: number
  /** The Unix time at which it was last up, if that was before this daemon started. */
  readonly lastSeenAtMs?: number | undefined
  /** The static attributes from the node's newest descriptor. */
  readonly attributes: Attributes
  readonly addresses: readonly string[]
  readonly sequence: number
  /** Set if the node is up, but cannot be used because it has this other protocol version. Its state is then `left`. */
  readonly protocol?: number | undefined
}

/** A node query, made of ClassAd expressions over attributes. */
export interface Query {
  /** The filter. A node matches only if this is `true`, not `undefined` or an error. */
  readonly where: string
  /** A numeric expression; higher values come first. Default: random order. */
  readonly rank?: string
  /** The number of nodes to find, at least 1. */
  readonly count: number
}

export interface FindOptions {
  /** When the timeout expires, the nodes found so far are returned. */
  readonly timeoutMs: number
  readonly signal?: AbortSignalLike
  /**
   * Whether to stop waiting for the last nodes once they are late by their measured round trips. Otherwise each node gets
   * at least 2 s, which also covers one that is overloaded.
   */
  readonly skipsStragglers?: boolean
  /** The nodes to exclude from the search. */
  readonly except?: ReadonlySet<PeerId>
  /** Restricts the search to these nodes, skipping those not known locally. */
  readonly among?: ReadonlySet<PeerId>
  /**
   * Called for each match as it arrives, or in rank order at the end if the query has `rank`. An exception aborts the
   * search and is rethrown.
   */
  readonly onCandidate?: (candidate: Candidate) => void
  /** Called for each node before it is asked, including this one. */
  readonly onAsk?: (peer: PeerId) => void
}

/** A node that answered a moment ago and matches. */
export interface Candidate {
  readonly id: PeerId
  readonly name: string
  /** The node's static attributes, plus the dynamic ones that it measured when it replied. */
  readonly attributes: Attributes
  /** The value of `rank`. As in HTCondor, it is 0 if missing or not a number. */
  readonly rank: number
}

/** Why a node was not returned: its descriptor or its current attributes did not match, or it did not respond. */
export interface Rejection {
  readonly id: PeerId
  readonly reason: 'static' | 'dynamic' | 'silent'
}

/** Why a search ended: enough matches, no more candidates, a timeout or cancellation. */
export type SearchEnd = 'enough' | 'nobody-left' | 'deadline' | 'cancelled'

/** Diagnostics and statistics for a search. */
export interface Explanation {
  /**
   * The query's constraints on static attributes, such as `Cores >= 8, Os = "linux"`. Every match lies in one of these
   * boxes. An empty string allows all nodes, and an empty list allows none.
   */
  readonly boxes: readonly string[]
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
  /** The number of cells that the query was expected to overlap, if estimated. */
  readonly estimatedCells?: number
  /**
   * The number of nodes examined, either ruled out or candidates. A candidate that is asked either matches
   * (`confirmedCount`), does not match (`unfitCount`) or does not reply (`silentCount`).
   */
  readonly consideredCount: number
  readonly ruledOutCount: number
  readonly askedCount: number
  readonly confirmedCount: number
  readonly unfitCount: number
  readonly silentCount: number
  readonly elapsedMs: number
  /** Whether every node that could match was asked. */
  readonly complete: boolean
  readonly reason: SearchEnd
}

export interface FindResult {
  /** Best rank first, at most `count`. */
  readonly candidates: readonly Candidate[]
  /** The first 10,000 rejected nodes. The counts in `explanation` cover all of them. */
  readonly rejections: readonly Rejection[]
  readonly explanation: Explanation
}

/** The nodes whose descriptors the cells hold. All are given as alive, although some may have failed. */
export interface Sweep {
  readonly nodes: readonly NodeInfo[]
  /** Whether every cell answered. */
  readonly isComplete: boolean
}

/** The local node's view of the grid's nodes. */
export interface Nodes {
  /** Returns the nodes of the home cell, which is the whole grid up to 512 nodes. A census lists all. */
  list(): readonly NodeInfo[]
  /** Returns whether the grid has outgrown one cell, so that `list` is incomplete. */
  hasSeveralCells?(): boolean
  /** Returns a node. One in another cell may be unknown at first; looking it up makes the daemon track it. */
  get(id: PeerId): NodeInfo | undefined
  /**
   * Returns whether a node joined with a ticket for network boot, so that anyone on its LAN may have its key. Its inviter
   * has signed that, whereas a node chooses its own attributes.
   */
  isNetworkBooted?(id: PeerId): boolean
  /**
   * Finds matching nodes; the result may be empty. Throws `EXPRESSION_MALFORMED` on a syntax error, and `CANCELLED`,
   * with the explanation in `data`, if the signal aborts.
   */
  find(query: Query, options: FindOptions): Promise<FindResult>
  /** Subscribes to changes of state or descriptor. Returns a function that unsubscribes. */
  watch(listener: (node: NodeInfo) => void): () => void
  /**
   * Adds a source of dynamic attributes, read on every query: `offer('aem', () => ({ FreeCores: 3 }))`. A static
   * attribute such as `Cores` replaces the measured value. `read` receives the attributes of earlier sources and
   * overrides them. An `undefined` value is left out. Returns a function that removes the source.
   */
  offer(source: string, read: (earlier?: Attributes) => Readonly<Record<string, AttributeValue>>): () => void
}
