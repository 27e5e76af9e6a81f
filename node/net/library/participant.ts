import { setMaxListeners } from '@libp2p/interface'
import { repeat, type Repeating } from '../../../lib/common/index.ts'
import { RoostError, type Contact, type Descriptor, type GossipDiscovery } from '../../../overlay/index.ts'
import type { NodeInfo, PeerId, Swept } from '../../../overlay/index.ts'
import type { Reporter } from './callbacks.ts'
import { EmbeddedNetwork } from './embedded-network.ts'
import type { PastPeers } from './past-peers.ts'
import type { ResourceDiscoveryComponents, ResourceDiscoveryInit } from './types.ts'

/** How long a search waits for a node. It is longer than a daemon's, because an application may be busy with its own work. */
export const SILENT_MS = 5_000
const JOIN_POLL_MS = 50
const TICK_MS = 1_000
/** A node that knows this many others stops dialing the peers that libp2p discovers. */
const ENOUGH_PEERS_COUNT = 8
/** Isolation is reported after this many ticks, so that nodes which start together need no order. */
const ISOLATED_TICKS_COUNT = 10

export interface ParticipantParts {
  readonly components: ResourceDiscoveryComponents
  readonly init: ResourceDiscoveryInit
  readonly bootstrap: readonly Contact[]
  readonly reporter: Reporter
  readonly pastPeers: PastPeers
  /** Called when this node learns that a member is alive, or gone. */
  readonly onMember: (peer: PeerId, isAlive: boolean) => void
}

/** A node's part in the overlay, from a start of its libp2p until the next stop. It is either a member or a client. */
export abstract class Participant {
  readonly network: EmbeddedNetwork
  abstract readonly discovery: Pick<GossipDiscovery, 'find' | 'watchQuery'>
  protected readonly parts: ParticipantParts
  protected readonly tasks: Repeating[] = []
  /** Whether this node has learned of a member from the overlay. A connection to one is not enough. */
  protected hasJoined = false
  protected joinFailure: unknown
  readonly #stopping = new AbortController()
  #isolatedTicksCount = 0

  constructor(parts: ParticipantParts) {
    this.parts = parts
    this.network = new EmbeddedNetwork(parts.components, parts.init, (peer) => this.addressesOf(peer), parts.reporter)
    setMaxListeners(0, this.stopped)
  }

  /** Returns the nodes that this node monitors, including itself. */
  abstract cell(): readonly NodeInfo[]
  /** Returns the nodes that this node knows without asking, and a random sample of the overlay. */
  abstract known(): readonly Pick<NodeInfo, 'attributes'>[]
  abstract sampled(): readonly Descriptor[]
  /** Collects the descriptors of all members. It is not exhausted if the node that collects them has not settled. */
  abstract sweep(timeoutMs: number): Promise<Swept>
  /** Returns whether this node has reason to believe that it sees the whole overlay. */
  abstract seesAll(): boolean
  /** Returns false while this node is still learning who the members are. */
  protected abstract isSettled(): boolean
  protected abstract addressesOf(peer: PeerId): readonly string[] | undefined
  /** Returns whether this node reaches no member, although it has reason to expect one. */
  protected abstract isIsolated(): boolean
  /** Tries to join through a peer that the application or libp2p has named. Never rejects. */
  protected abstract greet(contact: Contact): Promise<void>
  /** Runs every second. */
  protected abstract tick(): void

  get stopped(): AbortSignal {
    return this.#stopping.signal
  }

  async start(): Promise<void> {
    const { network } = this
    this.listen('connection:open', ({ detail: { direction, remotePeer, remoteAddr } }) => {
      const peer = remotePeer.toString()
      if (direction === 'outbound' && !network.isOpening(peer))
        void this.greet({ peer, addresses: [remoteAddr.toString()] })
    })
    this.listen('peer:discovery', ({ detail: { id, multiaddrs } }) => {
      const peer = id.toString()
      const isNew = multiaddrs.length > 0 && network.addressesOf(peer).length === 0
      if (isNew && this.sampled().length < ENOUGH_PEERS_COUNT)
        void this.greet({ peer, addresses: multiaddrs.map(String) })
    })
    await network.start()
  }

  /** Contacts the bootstrap peers, and starts the periodic tasks. */
  join(): void {
    for (const contact of this.parts.bootstrap) void this.greet(contact)
    const tick = (): void => {
      this.network.stalls.tick()
      this.tick()
      this.#isolatedTicksCount = this.isIsolated() ? this.#isolatedTicksCount + 1 : 0
      if (this.isLongIsolated) this.parts.reporter.report('isolation', this.unreachable())
    }
    this.tasks.push(repeat(tick, TICK_MS))
  }

  /**
   * Waits until this node has settled, or for a share of the time that the join has left over. The rest is the caller's.
   * Throws `PEER_UNREACHABLE` if it has to join, and has not within `limitMs`.
   */
  async waitUntilSettled(limitMs: number, signal: AbortSignal, share = 1): Promise<void> {
    const untilMs = this.nowMs + limitMs
    const waitFor = async (isDone: () => boolean, endMs: number): Promise<boolean> => {
      while (!isDone() && this.nowMs < endMs) await delay(JOIN_POLL_MS).then(() => signal.throwIfAborted())
      return isDone()
    }
    if (!(await waitFor(() => this.hasJoined || !this.mustJoin, untilMs))) throw this.unreachable()
    await waitFor(() => this.isSettled(), this.nowMs + share * (untilMs - this.nowMs))
  }

  /** Ends the searches and tasks. A subclass then stops the network. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    for (const task of this.tasks) task.stop()
  }

  protected get nowMs(): number {
    return this.network.host.runtime.nowMs
  }

  protected get isLongIsolated(): boolean {
    return this.#isolatedTicksCount >= ISOLATED_TICKS_COUNT
  }

  /** Whether this node cannot be the first of its overlay. */
  protected get mustJoin(): boolean {
    const { bootstrap } = this.parts
    return bootstrap.length > 0 && bootstrap.every(({ peer }) => peer !== this.network.host.self)
  }

  protected unreachable(): RoostError {
    return new RoostError('PEER_UNREACHABLE', this.#problem(), {
      cause: this.joinFailure,
      hint: 'check that one is running, has the same protocolPrefix and admits this node',
    })
  }

  #problem(): string {
    const { bootstrap } = this.parts
    if (this.hasJoined || bootstrap.length === 0) return 'no member of the overlay answers'
    if (this.network.connectedPeers().length > 0) return 'this node has reached a peer, but has not joined yet'
    return `no bootstrap peer has answered yet: ${bootstrap.flatMap(({ addresses }) => addresses).join(', ')}`
  }

  protected listen: ResourceDiscoveryComponents['events']['addEventListener'] = (type, listener) =>
    this.parts.components.events.addEventListener(type, listener, { signal: this.stopped })
}

export function delay(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs))
}
