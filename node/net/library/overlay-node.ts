import { createDiscovery, DAEMON_PROBE_TIMEOUTS, ringCountFor, selectionOptionsFor } from '../../../overlay/index.ts'
import type { Attributes, Contact, Descriptor, GossipDiscovery, NodeInfo } from '../../../overlay/index.ts'
import type { PeerId, Query, Swept } from '../../../overlay/index.ts'
import { Trimmer } from '../trimmer.ts'
import { ApplicationPool } from './application-pool.ts'
import { seemsCutOff } from './cut-off.ts'
import { DynamicAttributes } from './dynamic-attributes.ts'
import { candidatesWire, Gateway } from './gateway.ts'
import { usageError } from './options.ts'
import { delay, Participant, SILENT_MS, type ParticipantParts } from './participant.ts'
import { startRedialing } from './redialing.ts'
import type { ResourceDiscoveryInit } from './types.ts'
import { Visibility } from './visibility.ts'

/**
 * A node takes 2 s to find its first peer, since `@libp2p/bootstrap` starts after 1 s, and as long to learn its cell. That
 * time is counted in steps, so that a blocked event loop does not use it up.
 */
const SETTLE_STEP_MS = 200
const SETTLE_STEPS_COUNT = 10
/** How long the announcement of a leave gets before the streams close. */
const GOODBYE_MS = 300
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

/** A member of the overlay: it gossips, answers queries and serves clients. */
export class OverlayNode extends Participant {
  readonly discovery: GossipDiscovery
  readonly #pool: ApplicationPool
  readonly #trimmer: Trimmer
  readonly #visibility: Visibility
  #attributes: Attributes
  #madeRoomAtMs = -Infinity
  #hasTicked = false
  #isAlone = true
  #settleStepsCount = 0
  /** The attempts to join that are under way, and whether one has reached a member. */
  #greetingCount = 0
  #hasReachedMember = false

  constructor(parts: ParticipantParts) {
    super(parts)
    const { components, init, pastPeers, reporter } = parts
    const { network } = this
    const { host } = network
    this.#attributes = init.attributes ?? {}
    this.#pool = new ApplicationPool(components, network, {
      needs: (peer) => this.discovery.partners?.()?.all.includes(peer) ?? false,
      onLost: (listener) => this.listen('peer:disconnect', ({ detail }) => listener(detail.toString())),
    })
    this.#trimmer = new Trimmer({ pool: this.#pool, driver: network.driver, counters: network.counters })
    this.discovery = createDiscovery(
      {
        host,
        store: (kept) => void pastPeers.save(kept),
        onAddress: (peer, addresses) => network.know(peer, addresses),
        onOutbid: () => network.clones.noteOutbid(),
        onEvent: (event) => {
          if (event.type === 'refused') network.scorer.penalize(event.peer, event.protocol, event.reason)
          network.log.warn(event, 'discovery rejected an input')
        },
      },
      {
        name: host.self.slice(-8),
        addresses: network.ownAddresses(),
        attributes: this.#attributes,
        kept: pastPeers.kept,
        membership: DAEMON_PROBE_TIMEOUTS,
        selection: selectionOptionsFor(init),
        search: { silentMs: SILENT_MS },
        ringCount: ringCountFor(this.#keptCountMax),
      },
    )
    const { discovery } = this
    this.#visibility = new Visibility({ network, discovery, reporter })
    host.serve(candidatesWire, new Gateway(this))
    if (init.dynamicAttributes) this.#offer(init.dynamicAttributes)
    discovery.watch(({ id, state }) => {
      if (id !== host.self && state === 'alive') this.#noteJoined()
      if (state !== 'suspect') parts.onMember(id, state === 'alive')
    })
    void this.#settle()
  }

  override async start(): Promise<void> {
    const { network, discovery } = this
    this.listen('transport:listening', () => this.#advertiseAddresses())
    this.listen('self:peer:update', () => this.#advertiseAddresses())
    this.#pool.onLost((peer) => {
      if (!this.#trimmer.isTrimming(peer)) discovery.requestProbe(peer)
    })
    this.listen('connection:open', ({ detail: { remoteAddr } }) => {
      this.#makeRoom()
      if (network.chooser.noteConnection(remoteAddr.toString())) this.#advertiseAddresses()
    })
    await super.start()
    await network.acceptStreams()
  }

  override join(): void {
    const { network, discovery } = this
    super.join()
    if (this.#pool.countMax < CONNECTIONS_COUNT_MIN) {
      const advice = `set connectionManager.maxConnections to at least ${CONNECTIONS_COUNT_MIN}`
      this.parts.reporter.report('maxConnections', usageError(`this node may refuse newcomers; ${advice}`))
    }
    this.#trimmer.start({ countMax: this.#keptCountMax })
    this.tasks.push(
      this.#trimmer,
      ...startRedialing({
        network,
        discovery,
        bootstrap: this.parts.bootstrap,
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

  cell(): readonly NodeInfo[] {
    return this.discovery.list()
  }

  known(): readonly NodeInfo[] {
    return this.discovery.list()
  }

  sampled(): readonly Descriptor[] {
    return this.discovery.sampled().map((descriptor) => this.discovery.descriptorOf(descriptor.peer) ?? descriptor)
  }

  async sweep(timeoutMs: number, query?: Query): Promise<Swept> {
    const wasSettled = this.isSettled()
    const swept = await this.discovery.candidates(timeoutMs, query)
    return { ...swept, isExhausted: swept.isExhausted && wasSettled }
  }

  seesAll(): boolean {
    if (!this.isSettled() || this.network.connectedPeers().length === 0) return false
    return !seemsCutOff(this.discovery.list(), this.nowMs)
  }

  override async stop(): Promise<void> {
    await super.stop()
    this.discovery.leave()
    if (this.hasJoined) await delay(GOODBYE_MS)
    await this.network.stop()
    await this.parts.pastPeers.save(this.discovery.kept())
  }

  protected isSettled(): boolean {
    if (this.#settleStepsCount > 0) return false
    if (this.hasJoined) return true
    const awaitsPastPeers = this.parts.pastPeers.contacts.length > 0 && !this.isLongIsolated
    return !this.mustJoin && this.#greetingCount === 0 && !this.#hasReachedMember && !awaitsPastPeers
  }

  protected addressesOf(peer: PeerId): readonly string[] | undefined {
    return this.discovery.addressesOf(peer)
  }

  protected isIsolated(): boolean {
    if (this.discovery.selectionState.homeCount > 1 || this.discovery.hasSeveralCells?.()) return false
    const { bootstrap, pastPeers } = this.parts
    if (bootstrap.some(({ peer }) => peer !== this.network.host.self)) return true
    if (!this.hasJoined) return pastPeers.contacts.length > 0
    return this.discovery.list().some(({ state }) => state === 'dead')
  }

  protected tick(): void {
    this.#hasTicked = true
    // Searches are routed by descriptors, so no query would reach this node to reveal a new attribute.
    this.discovery.remeasure()
    if (this.discovery.selectionState.homeCount <= 1) this.#isAlone = true
    this.#makeRoom()
    this.#visibility.tick()
  }

  protected async greet(contact: Contact): Promise<void> {
    const { host, log } = this.network
    if (contact.peer === host.self) return
    this.#greetingCount++
    try {
      await this.#joinThrough(contact)
    } catch (error) {
      this.joinFailure = error
      log.debug({ peer: contact.peer, error }, 'cannot join through a peer')
      // libp2p reports a peer only once, so a node with no other way in must keep trying it.
      if (this.parts.bootstrap.length === 0 && !this.hasJoined && !this.stopped.aborted) this.discovery.seed([contact])
    } finally {
      this.#greetingCount--
    }
  }

  get #keptCountMax(): number {
    return Math.ceil(this.#pool.countMax * TRIM_SHARE)
  }

  #offer(callback: NonNullable<ResourceDiscoveryInit['dynamicAttributes']>): void {
    const dynamic = new DynamicAttributes({
      callback,
      runtime: this.network.host.runtime,
      reporter: this.parts.reporter,
      hasStarted: () => this.#hasTicked,
      onSettled: () => {
        if (!this.stopped.aborted) this.discovery.remeasure()
      },
    })
    this.discovery.offer('application', () => dynamic.read(this.#attributes))
  }

  /** Closes connections if libp2p is about to refuse new ones. */
  #makeRoom(): void {
    const { nowMs } = this
    if (this.#pool.count() < this.#pool.countMax * URGENT_SHARE || nowMs < this.#madeRoomAtMs + URGENT_PAUSE_MS) return
    this.#madeRoomAtMs = nowMs
    this.#trimmer.trimTo(this.#keptCountMax, URGENT_IDLE_MS, true)
  }

  /** Joins the overlay through a peer, or merges with its part of it. */
  async #joinThrough(contact: Contact): Promise<void> {
    this.network.know(contact.peer, contact.addresses)
    await this.network.connect(contact.peer)
    this.#advertiseAddresses()
    this.discovery.introduce(contact)
    this.#hasReachedMember = true
  }

  #noteJoined(): void {
    if (this.#isAlone) void this.#settle()
    this.#isAlone = false
    this.hasJoined = true
  }

  /** Starts the time to settle, or starts it again. */
  async #settle(): Promise<void> {
    const isCounting = this.#settleStepsCount > 0
    this.#settleStepsCount = SETTLE_STEPS_COUNT
    if (isCounting) return
    for (; this.#settleStepsCount > 0 && !this.stopped.aborted; this.#settleStepsCount--) await delay(SETTLE_STEP_MS)
  }

  #advertiseAddresses(): void {
    const addresses = this.network.ownAddresses()
    if (addresses.join() !== this.discovery.own().addresses.join()) this.discovery.update({ addresses })
  }
}
