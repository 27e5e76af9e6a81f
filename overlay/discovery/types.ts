import type { Attributes } from '../attributes/index.ts'
import type { DescriptorChecker, Columns, Descriptor } from '../descriptor/index.ts'
import type { Interning, PeerId, Plain, ProtocolHost } from '../env/index.ts'
import type {
  RegistrationTable,
  SecureSamplingOptions,
  SecureSamplingState,
  VerifiedRegistration,
  Slice,
} from '../secure-sampling/index.ts'
import type { ExpressionCache } from '../live/index.ts'
import type { MembershipOptions } from '../membership/index.ts'
import type { Partners, RoundTrips } from '../neighbours/index.ts'
import type { Contact, SamplingBatch, SamplingOptions } from '../sampling/index.ts'
import type { LayoutChecker } from '../layout/index.ts'
import type { PlanCache, Block, KnownGrid, SelectionOptions } from '../selection/index.ts'
import type { Nodes, Query, Sweep } from './nodes.ts'
import type { SearchOptions } from './search.ts'
import type { Swept } from './source.ts'
import type { WatchOptions } from './standing-query.ts'

export interface DiscoveryDependencies {
  readonly host: ProtocolHost
  /** Passes a peer's addresses to the driver before anything is sent to it. Often repeats known addresses. */
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
  /** Supplies nodes of the home cell that are down, after the failure detector has forgotten them. */
  readonly remembered?: Pick<Nodes, 'get' | 'list'>
  /** Persists state, to be passed as `kept` at the next start. Called at most every few seconds. */
  readonly store?: (kept: Plain) => void
  /** Returns whether a node has been removed for good. `list` leaves it out, so that it is not reported as down. */
  readonly isRemoved?: (peer: PeerId) => boolean
  /** Looks a node up in the roster for `Nodes.isNetworkBooted`. */
  readonly isNetworkBooted?: (peer: PeerId) => boolean
  /** The host's connections. With them, discovery measures round trips and adapts the waits of searches. */
  readonly links?: Links | undefined
  /** Called on seeing a newer descriptor with this node's signature. It is from an earlier run, or from a clone. */
  readonly onOutbid?: () => void
  /** Receives discovery events, for logging and metrics. */
  readonly onEvent?: (event: DiscoveryEvent) => void
}

export interface Links {
  readonly roundTrips: RoundTrips
  isConnected(peer: PeerId): boolean
}

export interface DiscoveryOptions {
  readonly name: string
  /** Multiaddr texts under which this node is reached. */
  readonly addresses: readonly string[]
  /** Static attributes, labels included. */
  readonly attributes: Attributes
  /** The nodes to contact when joining the grid. */
  readonly seeds?: readonly Contact[]
  /** The state stored by a previous run. */
  readonly kept?: unknown
  /** Sequence numbers start at the maximum of this, the wall clock and the stored number. */
  readonly startSequence?: number
  readonly sampling?: Partial<SamplingOptions>
  readonly membership?: Partial<MembershipOptions>
  readonly selection?: Partial<SelectionOptions>
  readonly secureSampling?: Partial<SecureSamplingOptions>
  readonly search?: Partial<SearchOptions>
  /** The number of rings that give a node its neighbours; see `Neighbours`. With `Infinity`, it talks to all members. */
  readonly ringCount?: number
  /** Whether `get` also reports nodes outside the home cell; see `RemoteNodes`. */
  readonly followsRemoteNodes?: boolean
  /** The descriptor checker. Simulated nodes may share it, as well as the caches below. */
  readonly checker?: DescriptorChecker
  readonly layouts?: LayoutChecker
  readonly expressions?: ExpressionCache
  readonly plans?: PlanCache
  readonly blocks?: Interning<Block>
  readonly slices?: Interning<Slice>
  readonly columns?: Columns
  readonly batch?: SamplingBatch
}

export type DiscoveryEvent =
  /** A peer's message was rejected. */
  | { readonly type: 'refused'; readonly protocol: string; readonly peer: PeerId; readonly reason: string }
  /** A source of dynamic attributes failed. */
  | { readonly type: 'offer-failed'; readonly source: string; readonly cause: unknown }
  /** The stored state is unreadable, so the node starts without it. */
  | { readonly type: 'kept-damaged'; readonly cause: unknown }

export interface Discovery extends Nodes {
  /** This node's newest descriptor. */
  own(): Descriptor
  /** Changes this node's descriptor and announces it immediately. Throws `ATTRIBUTE_INVALID`. */
  update(fields: {
    name?: string
    addresses?: readonly string[]
    attributes?: Attributes
    sequenceAbove?: number
  }): void
  /** Announces a graceful leave. Wait briefly before closing the connections. */
  leave(): void
  /** Returns the state to persist for the next run. */
  kept(): Plain
  /** Reports nodes as they start and stop matching, until the signal aborts. Absent on a client. */
  watchQuery?(where: string, options: WatchOptions): Promise<void>
  /** Returns the members that this node gossips with, or undefined if it talks to any. Absent on a client. */
  partners?(): Partners | undefined
  /** Collects the descriptors of all cells, without contacting each node. Absent on a client. */
  sweep?(timeoutMs: number): Promise<Sweep>
  /** Contacts a node now, even if others are known. This merges two parts of a grid that have lost each other. */
  introduce(contact: Contact): void
}

/** Discovery on a node that takes part in gossip, which a client does not. */
export interface GossipDiscovery extends Discovery {
  /** Adds bootstrap contacts. */
  seed(contacts: readonly Contact[]): void
  /**
   * Starts in a converged state, so that a simulation can skip growing a large grid. `registrations` is built from
   * `registrationsDue` of all nodes.
   */
  settle(known: KnownGrid, registrations: RegistrationTable): void
  /** Returns this node's tables, which a later simulation can pass to `settle`. */
  known(): KnownGrid
  registrationsDue(): readonly VerifiedRegistration[]
  /** Reads the dynamic attributes, and announces a descriptor if they change it. Otherwise only queries read them. */
  remeasure(): void
  /** Has a peer probed immediately, after a lost connection or a failed request. */
  requestProbe(peer: PeerId): void
  /** Returns the addresses of any node in the local tables. Gossip sends to such nodes without calling `onAddress`. */
  addressesOf(peer: PeerId): readonly string[] | undefined
  /** Returns the newest descriptor of a node in the local tables. */
  descriptorOf(peer: PeerId): Descriptor | undefined
  /** Collects the descriptors that may match a query, by default all, without asking their nodes. */
  candidates(timeoutMs: number, query?: Query): Promise<Swept>
  /** Returns the secure sample, or the Cyclon view until there is one. */
  sampled(): readonly Descriptor[]
  /** Returns the Cyclon view, which adapts quickly to failures but can be captured by colluding nodes. */
  shuffled(): readonly Descriptor[]
  /** Statistics about this node's selection tables. */
  readonly selectionState: SelectionState
  readonly secureSamplingState: SecureSamplingState
}

export interface SelectionState {
  /** The grid's size, estimated from the home cell. */
  readonly nodeCount: number
  /** The number of nodes in the home cell. */
  readonly homeCount: number
  /** The number of descriptor entries, summed over all tables. */
  readonly descriptorCount: number
  /** The number of queries answered for other nodes. */
  readonly answeredCount: number
  /** The id of the newest layout, or 0 if there is none. */
  readonly layout: number
  /** Whether queries use a layout. While the first one fills, they use home cells. */
  readonly isLayoutUsed: boolean
  /** The epoch of the newest layout, and its groupings as lists of attributes. */
  readonly epoch: number
  readonly groupings: readonly (readonly string[])[]
}
