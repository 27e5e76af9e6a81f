import { setMaxListeners } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { createDiscovery, DAEMON_PROBE_TIMEOUTS, RoostError, selectionOptionsFor } from '../../../overlay/index.ts'
import type { CallEnv, CallWire, Contact, GossipDiscovery } from '../../../overlay/index.ts'
import { SETUP_TIMEOUT_MS } from '../base/index.ts'
import { EmbeddedNetwork } from './embedded-network.ts'
import type { ResourceDiscoveryComponents, ResourceDiscoveryInit } from './types.ts'

/** How long a node takes to find its first peer, and then to learn its cell. `@libp2p/bootstrap` starts after 1 s. */
const SETTLE_MS = 2_000
const JOIN_POLL_MS = 50
/** How long the announcement of a leave gets before the streams close. */
const GOODBYE_MS = 300
/** A node that knows this many others stops dialing the peers that libp2p discovers. */
const ENOUGH_PEERS_COUNT = 8

/** An empty call that shows whether a peer runs this overlay and admits the caller. */
const presenceWire: CallWire<null, null> = {
  id: '/roost/presence/1',
  messageBytesMax: 16,
  parseRequest: () => null,
  parseReply: () => null,
}

/** A node's part in the overlay, from a start of its libp2p until the next stop. */
export class OverlayNode {
  readonly network: EmbeddedNetwork
  readonly discovery: GossipDiscovery
  readonly #events: ResourceDiscoveryComponents['events']
  readonly #bootstrap: readonly Contact[]
  readonly #presence: CallEnv<null, null>
  readonly #stopping = new AbortController()
  #hasJoined = false
  /** When the node started, last tried to join, or joined. */
  #unsettledAtMs: number
  #joinFailure: unknown

  constructor(components: ResourceDiscoveryComponents, init: ResourceDiscoveryInit, bootstrap: readonly Contact[]) {
    const network = new EmbeddedNetwork(components, init, (peer) => this.discovery.addressesOf(peer))
    const { host } = network
    this.network = network
    this.#events = components.events
    this.#bootstrap = bootstrap
    this.#unsettledAtMs = host.runtime.nowMs
    this.#presence = host.serve(presenceWire, { answer: () => null })
    setMaxListeners(0, this.stopped)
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
        attributes: init.attributes ?? {},
        membership: DAEMON_PROBE_TIMEOUTS,
        selection: selectionOptionsFor(init),
      },
    )
    if (init.dynamicAttributes) this.discovery.offer('application', init.dynamicAttributes)
    this.discovery.watch(({ id }) => {
      if (id !== host.self) this.#noteJoined()
    })
  }

  get stopped(): AbortSignal {
    return this.#stopping.signal
  }

  async start(): Promise<void> {
    const { network, discovery } = this
    const listen: ResourceDiscoveryComponents['events']['addEventListener'] = (type, listener) =>
      this.#events.addEventListener(type, listener, { signal: this.stopped })
    listen('transport:listening', () => this.#advertiseAddresses())
    listen('self:peer:update', () => this.#advertiseAddresses())
    listen('peer:disconnect', ({ detail }) => discovery.requestProbe(detail.toString()))
    listen('connection:open', ({ detail: { direction, remotePeer, remoteAddr } }) => {
      const peer = remotePeer.toString()
      if (direction === 'outbound' && !network.isOpening(peer))
        void this.#greet({ peer, addresses: [remoteAddr.toString()] })
    })
    listen('peer:discovery', ({ detail: { id, multiaddrs } }) => {
      const peer = id.toString()
      const isNew = multiaddrs.length > 0 && network.addressesOf(peer).length === 0
      if (isNew && discovery.sampled().length < ENOUGH_PEERS_COUNT)
        void this.#greet({ peer, addresses: multiaddrs.map(String) })
    })
    await network.start()
  }

  /** Contacts the bootstrap peers. Peer sampling keeps trying those that do not answer. */
  join(): void {
    for (const contact of this.#bootstrap) void this.#greet(contact)
  }

  /** Waits for a new node to learn its cell. Throws `PEER_UNREACHABLE` if no bootstrap peer has answered in time. */
  async waitUntilSettled(limitMs: number, signal: AbortSignal): Promise<void> {
    const { runtime, self } = this.network.host
    const untilMs = runtime.nowMs + limitMs
    const mustJoin = this.#bootstrap.length > 0 && this.#bootstrap.every(({ peer }) => peer !== self)
    const isCutOff = (): boolean => mustJoin && !this.#hasJoined
    while (runtime.nowMs < untilMs && (isCutOff() || runtime.nowMs < this.#unsettledAtMs + SETTLE_MS))
      await delay(JOIN_POLL_MS, undefined, { signal })
    if (!isCutOff()) return
    const addresses = this.#bootstrap.flatMap((contact) => contact.addresses).join(', ')
    throw new RoostError('PEER_UNREACHABLE', `no bootstrap peer has answered yet: ${addresses}`, {
      cause: this.#joinFailure,
      hint: 'check that one is running, has the same protocolPrefix and admits this node',
    })
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    this.discovery.leave()
    if (this.#hasJoined) await delay(GOODBYE_MS)
    await this.network.stop()
  }

  /** Joins the overlay through a peer, or merges with its part of it. */
  async #greet(contact: Contact): Promise<void> {
    const { host, log } = this.network
    if (contact.peer === host.self) return
    if (!this.#hasJoined) this.#unsettledAtMs = host.runtime.nowMs
    this.network.know(contact.peer, contact.addresses)
    try {
      await this.#presence.call(contact.peer, null, { timeoutMs: SETUP_TIMEOUT_MS })
      this.#advertiseAddresses()
      this.discovery.introduce(contact)
      this.#noteJoined()
    } catch (error) {
      this.#joinFailure = error
      log.debug({ peer: contact.peer, error }, 'cannot join through a peer')
      // libp2p reports a peer only once, so a node with no other way in must keep trying it.
      const isSeed = this.#bootstrap.length > 0 ? this.#bootstrap.includes(contact) : !this.#hasJoined
      if (isSeed && !this.stopped.aborted) this.discovery.seed([contact])
    }
  }

  #noteJoined(): void {
    if (!this.#hasJoined) this.#unsettledAtMs = this.network.host.runtime.nowMs
    this.#hasJoined = true
  }

  #advertiseAddresses(): void {
    const addresses = this.network.ownAddresses()
    if (addresses.join() !== this.discovery.own().addresses.join()) this.discovery.update({ addresses })
  }
}
