import { setMaxListeners } from '@libp2p/interface'
import { repeat, type Repeating } from '../../../lib/common/index.ts'
import { createDiscovery, DAEMON_PROBE_TIMEOUTS, ringCountFor, RoostError } from '../../../overlay/index.ts'
import { selectionOptionsFor, type Attributes, type Contact, type GossipDiscovery } from '../../../overlay/index.ts'
import { Trimmer } from '../trimmer.ts'
import { ApplicationPool } from './application-pool.ts'
import { Reporter } from './callbacks.ts'
import { seemsCutOff } from './cut-off.ts'
import { DynamicAttributes } from './dynamic-attributes.ts'
import { EmbeddedNetwork } from './embedded-network.ts'
import { usageError } from './options.ts'
import { startRedialing } from './redialing.ts'
import type { ResourceDiscoveryComponents, ResourceDiscoveryInit } from './types.ts'

/** How long a node takes to find its first peer, and then to learn its cell. `@libp2p/bootstrap` starts after 1 s. */
const SETTLE_MS = 2_000
const JOIN_POLL_MS = 50
/** How long the announcement of a leave gets before the streams close. */
const GOODBYE_MS = 300
/** A node that knows this many others stops dialing the peers that libp2p discovers. */
const ENOUGH_PEERS_COUNT = 8
const TICK_MS = 1_000
/** How long a search waits for a node. It is longer than a daemon's, because an application may be busy with its own work. */
const SILENT_MS = 5_000
/** With a lower `maxConnections`, the neighbours, which are never trimmed, leave too little room for newcomers. */
const CONNECTIONS_COUNT_MIN = 12
/** The share of libp2p's `maxConnections` above which idle connections are closed. */
const TRIM_SHARE = 1 / 2
/**
 * Above this share, the least recently used connections are closed even if they are hardly idle or the application's.
 * Waiting for idle ones could last forever: peers that cannot connect cause probes, which keep all connections busy.
 */
const URGENT_SHARE = 3 / 4
const URGENT_IDLE_MS = 100
/** The shortest time between two such rounds, in which the first one can finish. */
const URGENT_PAUSE_MS = 200

/** A node's part in the overlay, from a start of its libp2p until the next stop. */
export class OverlayNode {
  readonly network: EmbeddedNetwork
  readonly discovery: GossipDiscovery
  readonly #reporter: Reporter
  readonly #events: ResourceDiscoveryComponents['events']
  readonly #bootstrap: readonly Contact[]
  readonly #pool: ApplicationPool
  readonly #trimmer: Trimmer
  readonly #stopping = new AbortController()
  readonly #tasks: Repeating[] = []
  #attributes: Attributes
  #madeRoomAtMs = -Infinity
  #hasTicked = false
  #hasJoined = false
  #isAlone = true
  /** When the node started, began an attempt to join, or last stopped being alone. */
  #unsettledAtMs: number
  #joinFailure: unknown

  constructor(components: ResourceDiscoveryComponents, init: ResourceDiscoveryInit, bootstrap: readonly Contact[]) {
    this.#reporter = new Reporter(init.onError)
    const network = new EmbeddedNetwork(components, init, (peer) => this.discovery.addressesOf(peer), this.#reporter)
    const { host } = network
    this.network = network
    this.#events = components.events
    this.#bootstrap = bootstrap
    this.#attributes = init.attributes ?? {}
    this.#unsettledAtMs = host.runtime.nowMs
    setMaxListeners(0, this.stopped)
    this.#pool = new ApplicationPool(components, network, {
      needs: (peer) => this.discovery.partners?.()?.all.includes(peer) ?? false,
      onLost: (listener) => this.#listen('peer:disconnect', ({ detail }) => listener(detail.toString())),
    })
    this.#trimmer = new Trimmer({ pool: this.#pool, driver: network.driver, counters: network.counters })
    this.discovery = createDiscovery(
      {
        host,
        onAddress: (peer, addresses) => network.know(peer, addresses),
        onEvent: (event) => {
          if (event.type === 'refused') network.scorer.penalize(event.peer, event.protocol, event.reason)
          network.log.warn(event, 'discovery rejected an input')
        },
      },
      {
        name: host.self.slice(-8),
        addresses: network.ownAddresses(),
        attributes: this.#attributes,
        membership: DAEMON_PROBE_TIMEOUTS,
        selection: selectionOptionsFor(init),
        search: { silentMs: SILENT_MS },
        ringCount: ringCountFor(this.#keptCountMax),
      },
    )
    if (init.dynamicAttributes) this.#offer(init.dynamicAttributes)
    this.discovery.watch(({ id, state }) => {
      if (id !== host.self && state === 'alive') this.#noteJoined()
    })
  }

  get stopped(): AbortSignal {
    return this.#stopping.signal
  }

  async start(): Promise<void> {
    const { network, discovery } = this
    this.#listen('transport:listening', () => this.#advertiseAddresses())
    this.#listen('self:peer:update', () => this.#advertiseAddresses())
    this.#pool.onLost((peer) => {
      if (!this.#trimmer.isTrimming(peer)) discovery.requestProbe(peer)
    })
    this.#listen('connection:open', ({ detail: { direction, remotePeer, remoteAddr } }) => {
      const peer = remotePeer.toString()
      this.#makeRoom()
      if (network.chooser.noteConnection(remoteAddr.toString())) this.#advertiseAddresses()
      if (direction === 'outbound' && !network.isOpening(peer))
        void this.#greet({ peer, addresses: [remoteAddr.toString()] })
    })
    this.#listen('peer:discovery', ({ detail: { id, multiaddrs } }) => {
      const peer = id.toString()
      const isNew = multiaddrs.length > 0 && network.addressesOf(peer).length === 0
      if (isNew && discovery.sampled().length < ENOUGH_PEERS_COUNT)
        void this.#greet({ peer, addresses: multiaddrs.map(String) })
    })
    await network.start()
  }

  /** Contacts the bootstrap peers, and starts the periodic tasks. */
  join(): void {
    const { network, discovery } = this
    for (const contact of this.#bootstrap) void this.#greet(contact)
    if (this.#pool.countMax < CONNECTIONS_COUNT_MIN) {
      const advice = `set connectionManager.maxConnections to at least ${CONNECTIONS_COUNT_MIN}`
      this.#reporter.report('maxConnections', usageError(`this node may refuse newcomers; ${advice}`))
    }
    this.#trimmer.start({ countMax: this.#keptCountMax })
    this.#tasks.push(
      this.#trimmer,
      repeat(() => this.#tick(), TICK_MS),
      ...startRedialing({
        network,
        discovery,
        bootstrap: this.#bootstrap,
        join: (contact) => this.#joinThrough(contact),
        freeCount: () => this.#keptCountMax - this.#pool.count(),
      }),
    )
  }

  /** Replaces the static attributes, and announces them. */
  setAttributes(attributes: Attributes): void {
    this.#attributes = attributes
    this.discovery.update({ attributes })
  }

  /** Returns whether this node has reason to believe that it sees the whole overlay. */
  seesAll(): boolean {
    const { nowMs } = this.network.host.runtime
    if (nowMs < this.#unsettledAtMs + SETTLE_MS || this.network.connectedPeers().length === 0) return false
    return !seemsCutOff(this.discovery.list(), nowMs)
  }

  /** Waits for a new node to learn its cell. Throws `PEER_UNREACHABLE` if no bootstrap peer has answered in time. */
  async waitUntilSettled(limitMs: number, signal: AbortSignal): Promise<void> {
    const { runtime, self } = this.network.host
    const untilMs = runtime.nowMs + limitMs
    const mustJoin = this.#bootstrap.length > 0 && this.#bootstrap.every(({ peer }) => peer !== self)
    const isCutOff = (): boolean => mustJoin && !this.#hasJoined
    while (runtime.nowMs < untilMs && (isCutOff() || runtime.nowMs < this.#unsettledAtMs + SETTLE_MS))
      await delay(JOIN_POLL_MS).then(() => signal.throwIfAborted())
    if (!isCutOff()) return
    const addresses = this.#bootstrap.flatMap((contact) => contact.addresses).join(', ')
    throw new RoostError('PEER_UNREACHABLE', `no bootstrap peer has answered yet: ${addresses}`, {
      cause: this.#joinFailure,
      hint: 'check that one is running, has the same protocolPrefix and admits this node',
    })
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    for (const task of this.#tasks) task.stop()
    this.discovery.leave()
    if (this.#hasJoined) await delay(GOODBYE_MS)
    await this.network.stop()
  }

  get #keptCountMax(): number {
    return Math.ceil(this.#pool.countMax * TRIM_SHARE)
  }

  #listen: ResourceDiscoveryComponents['events']['addEventListener'] = (type, listener) =>
    this.#events.addEventListener(type, listener, { signal: this.stopped })

  #offer(callback: NonNullable<ResourceDiscoveryInit['dynamicAttributes']>): void {
    const dynamic = new DynamicAttributes({
      callback,
      runtime: this.network.host.runtime,
      reporter: this.#reporter,
      hasStarted: () => this.#hasTicked,
      onSettled: () => {
        if (!this.stopped.aborted) this.discovery.remeasure()
      },
    })
    this.discovery.offer('application', () => dynamic.read(this.#attributes))
  }

  #tick(): void {
    this.#hasTicked = true
    this.network.stalls.tick()
    // Searches are routed by descriptors, so no query would reach this node to reveal a new attribute.
    this.discovery.remeasure()
    if (this.discovery.selectionState.homeCount <= 1) this.#isAlone = true
    this.#makeRoom()
  }

  /** Closes connections if libp2p is about to refuse new ones. */
  #makeRoom(): void {
    const { nowMs } = this.network.host.runtime
    if (this.#pool.count() < this.#pool.countMax * URGENT_SHARE || nowMs < this.#madeRoomAtMs + URGENT_PAUSE_MS) return
    this.#madeRoomAtMs = nowMs
    this.#trimmer.trimTo(this.#keptCountMax, URGENT_IDLE_MS, true)
  }

  /** Tries to join through a peer that the application or libp2p has named. Never rejects. */
  async #greet(contact: Contact): Promise<void> {
    const { host, log } = this.network
    if (contact.peer === host.self) return
    if (!this.#hasJoined) this.#unsettledAtMs = host.runtime.nowMs
    try {
      await this.#joinThrough(contact)
    } catch (error) {
      this.#joinFailure = error
      log.debug({ peer: contact.peer, error }, 'cannot join through a peer')
      // libp2p reports a peer only once, so a node with no other way in must keep trying it.
      if (this.#bootstrap.length === 0 && !this.#hasJoined && !this.stopped.aborted) this.discovery.seed([contact])
    }
  }

  /** Joins the overlay through a peer, or merges with its part of it. */
  async #joinThrough(contact: Contact): Promise<void> {
    this.network.know(contact.peer, contact.addresses)
    await this.network.connect(contact.peer)
    this.#advertiseAddresses()
    this.discovery.introduce(contact)
    this.#noteJoined()
  }

  #noteJoined(): void {
    if (this.#isAlone) this.#unsettledAtMs = this.network.host.runtime.nowMs
    this.#isAlone = false
    this.#hasJoined = true
  }

  #advertiseAddresses(): void {
    const addresses = this.network.ownAddresses()
    if (addresses.join() !== this.discovery.own().addresses.join()) this.discovery.update({ addresses })
  }
}

function delay(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs))
}
