import type {
  AbortOptions,
  ComponentLogger,
  Libp2p,
  Libp2pEvents,
  Metrics,
  PeerDiscovery,
  PeerDiscoveryProvider,
  PeerId,
  PeerInfo,
  PeerStore,
  PrivateKey,
  TypedEventTarget,
} from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Datastore } from 'interface-datastore'
import type { Attributes, AttributeValue, Explanation, RoostError } from '../../../overlay/index.ts'

/** The options of `resourceDiscovery`. */
export interface ResourceDiscoveryInit {
  /** The attributes that rarely change. They are signed and gossiped, and searches are routed by them. */
  readonly attributes?: Attributes
  /**
   * Returns the attributes that change often. It is called every second, and when a query is evaluated on this node. If it
   * is async or slow, queries use its last result. An `undefined` value is left out, and an invalid one is also reported.
   */
  readonly dynamicAttributes?: () => DynamicValues | PromiseLike<DynamicValues>
  /** Makes this node search without joining the overlay, so that no node lists or finds it. Default: false. */
  readonly clientMode?: boolean
  /** Addresses that end in `/p2p/ID`. Each is dialed at the start, and again whenever its peer is missing. */
  readonly bootstrap?: readonly (string | Multiaddr)[]
  /**
   * Decides whether to talk to a peer, each time a stream opens or the peer is announced. If it throws or takes over 10 s,
   * the peer is refused. Default: admit all.
   */
  readonly admit?: (peer: PeerId) => boolean | Promise<boolean>
  /**
   * Receives the reasons why this node cannot be found, mistaken queries, invalid dynamic attributes and failures of the
   * callbacks above. Default: print a warning.
   */
  readonly onError?: (error: RoostError) => unknown
  /** Separates overlays that share a libp2p network. Default: `roost`. */
  readonly protocolPrefix?: string
  /** The number of nodes above which a cell splits, from 8 to 512. Use the same on all nodes. Default: 512. */
  readonly cellSize?: number
}

export type DynamicValues = Readonly<Record<string, AttributeValue | undefined>>

/** The parts of the application's libp2p that the service uses. */
export interface ResourceDiscoveryComponents {
  readonly privateKey: PrivateKey
  readonly logger: ComponentLogger
  readonly events: TypedEventTarget<Libp2pEvents>
  readonly addressManager: { getAddresses(): Multiaddr[] }
  readonly connectionManager: Pick<Libp2p, 'getConnections'> & {
    openConnection: Libp2p['dial']
    isDialable?: Libp2p['isDialable']
    getMaxConnections?(): number
  }
  readonly peerStore: Pick<PeerStore, 'merge'>
  readonly datastore: Pick<Datastore, 'has' | 'get' | 'put'>
  readonly metrics?: Metrics
  readonly registrar: {
    handle(protocol: string, ...rest: [Parameters<Libp2p['handle']>[1], Parameters<Libp2p['handle']>[2]]): Promise<void>
    unhandle(protocol: string): Promise<void>
  }
}

/** The service, as it appears in `node.services`. It emits `peer` for each result, and each member of its cell or of a client's sample. */
export interface ResourceDiscovery extends PeerDiscovery, PeerDiscoveryProvider {
  /** This node's attributes, without the dynamic ones. */
  readonly attributes: Attributes
  /** Sets attributes, or removes those that are `undefined`. If it throws `ATTRIBUTE_INVALID`, nothing changes. */
  update(changes: Readonly<Record<string, AttributeValue | undefined>>): void
  /** Yields the nodes that confirm a ClassAd expression, including this one. Leaving the loop ends the search. */
  find(where: string, options?: FindOptions): AsyncGenerator<ResourcePeer, void>
  /**
   * Yields the current matches, then `synced`, then each change, until the loop is left or the node stops. A
   * `match` is repeated if the peer's addresses or static attributes change.
   */
  watch(where: string, options?: AbortOptions): AsyncGenerator<WatchEvent, void>
  /** Returns up to `count` random other nodes from the local view, without asking them. Default: the whole view. */
  sample(count?: number): Promise<ResourcePeer[]>
  /**
   * Returns the members of all cells with their static attributes, including this node, without asking each. Throws
   * `PEER_UNREACHABLE` if the list is not complete in time.
   */
  members(options?: MembersOptions): Promise<ResourcePeer[]>
}

export interface MembersOptions extends AbortOptions {
  /** How long to wait for this node to join, and for every cell to answer. Default: 10,000. */
  readonly timeoutMs?: number
}

export interface FindOptions extends AbortOptions {
  /** The maximum number of nodes. Default: all matches. */
  readonly count?: number
  /**
   * A numeric expression; higher values come first. Undefined counts as 0, so write `-(Price ?: 1e9)` for the lowest
   * price. Default: the order of the replies.
   */
  readonly rank?: string
  /** The nodes to leave out. */
  readonly except?: readonly PeerId[]
  /** The time after which the search ends with the nodes found so far. It includes the wait to join. Default: 10,000. */
  readonly timeoutMs?: number
  /**
   * Receives the search's statistics, which say why it ended and whether any node failed to answer. `complete` is false
   * if one did, if this node is alone or seems to be cut off, or if the query seems to be mistaken. The loop waits up to
   * 10 s for a promise, and throws its error.
   */
  readonly onEnd?: (summary: SearchSummary) => void
}

export interface SearchSummary extends Explanation {
  /** Explains each attribute in the query or rank that no peer has, or each condition that none can evaluate. */
  readonly warnings: readonly string[]
}

/** A node of the overlay. Connect to it with `node.dial(peer.id)`. */
export interface ResourcePeer extends PeerInfo {
  readonly attributes: Attributes
}

export type WatchEvent =
  | ({ readonly type: 'match' } & ResourcePeer)
  | { readonly type: 'unmatch'; readonly id: PeerId; readonly reason: 'changed' | 'down' }
  | { readonly type: 'synced'; readonly isComplete: boolean }
