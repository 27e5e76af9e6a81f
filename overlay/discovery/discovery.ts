import { checkAttributes, equalAttributes, withUniqueNames, type Attributes } from '../attributes/index.ts'
import { DescriptorChecker, DescriptorOwner, type Descriptor } from '../descriptor/index.ts'
import type { Env, PeerId, Plain, Runtime } from '../env/index.ts'
import {
  SecureSampling,
  guestsWire,
  type RegistrationTable,
  type SecureSamplingEvent,
  type GuestsMessage,
  type SecureSamplingState,
  type SecureSamplingTimer,
  type VerifiedRegistration,
} from '../secure-sampling/index.ts'
import { ExpressionCache, Live, liveWire, LongPolls, type LiveReply } from '../live/index.ts'
import {
  isGone,
  Membership,
  membershipWire,
  type Member,
  type MembershipEvent,
  type MembershipMessage,
  type MembershipTimer,
} from '../membership/index.ts'
import {
  Sampling,
  samplingWire,
  type Contact,
  type SamplingEvent,
  type SamplingMessage,
  type SamplingTimer,
} from '../sampling/index.ts'
import { LayoutChecker, layoutId } from '../layout/index.ts'
import {
  Answerer,
  densitiesOf,
  PlanCache,
  questionWire,
  Selection,
  selectionWire,
  type KnownGrid,
  type SelectionEvent,
  type SelectionMessage,
  type SelectionTimer,
} from '../selection/index.ts'
import { Neighbours, type Partners } from '../neighbours/index.ts'
import { CellSource } from './cell-source.ts'
import { Finder } from './finder.ts'
import { Home } from './home.ts'
import { readStoredState, type StoredState } from './stored-state.ts'
import type { FindOptions, FindResult, NodeInfo, Query, Sweep } from './nodes.ts'
import { attributesToDescribe, Offers } from './offers.ts'
import { RemoteNodes } from './remote-nodes.ts'
import { ReplyTimes } from './reply-times.ts'
import type { Swept } from './source.ts'
import type { WatchOptions } from './standing-query.ts'
import type {
  DiscoveryDependencies,
  DiscoveryEvent,
  DiscoveryOptions,
  GossipDiscovery,
  SelectionState,
} from './types.ts'

/** Mounts and connects peer sampling, secure sampling, membership, selection and live queries. */
export function createDiscovery(dependencies: DiscoveryDependencies, options: DiscoveryOptions): GossipDiscovery {
  return new MountedDiscovery(dependencies, options)
}

/**
 * Membership watches the home cell. A descriptor in that cell goes to membership first, whichever protocol delivered
 * it, because membership holds the tombstones. If accepted it goes on to selection, which spreads updates. Dead members
 * are removed from selection and the views. Other descriptors go directly to selection. Random nodes come from secure
 * sampling once it is available.
 */
class MountedDiscovery implements GossipDiscovery {
  readonly #isNetworkBooted: DiscoveryDependencies['isNetworkBooted']
  readonly #runtime: Runtime
  readonly #store: (kept: Plain) => void
  readonly #isRemoved: DiscoveryDependencies['isRemoved']
  readonly #remembered: DiscoveryDependencies['remembered']
  readonly #onEvent: (event: DiscoveryEvent) => void
  readonly #owner: DescriptorOwner
  readonly #offers: Offers
  readonly #sampling: Sampling
  readonly #membership: Membership
  readonly #selection: Selection
  readonly #secureSampling: SecureSampling
  readonly #neighbours: Neighbours
  readonly #answerer: Answerer
  readonly #remoteNodes: RemoteNodes | undefined
  readonly #samplingEnv: Env<SamplingMessage, SamplingTimer, SamplingEvent>
  readonly #membershipEnv: Env<MembershipMessage, MembershipTimer, MembershipEvent>
  readonly #selectionEnv: Env<SelectionMessage, SelectionTimer, SelectionEvent>
  readonly #secureSamplingEnv: Env<GuestsMessage, SecureSamplingTimer, SecureSamplingEvent>
  /** Runs node searches. Created lazily, because most simulated nodes never run a query. */
  #finder: Finder | undefined
  readonly #createFinder: () => Finder
  #listeners: Set<(node: NodeInfo) => void> | undefined
  readonly #startedAtMs: number
  #seeds: readonly Contact[]
  /** The peers stored by a previous run. */
  readonly #past: readonly Contact[]
  /** The configured attributes, without those derived from dynamic sources. */
  #attributes: Attributes
  /** The dynamic attributes when they were last compared with the descriptor. */
  #measured: Attributes | undefined

  constructor(dependencies: DiscoveryDependencies, options: DiscoveryOptions) {
    const { host } = dependencies
    // Addresses in the sampling views can be stale, so prefer membership's for a live node.
    const onAddress = (peer: PeerId, addresses: readonly string[]): void =>
      dependencies.onAddress(peer, this.#liveAddressesOf(peer) ?? addresses)
    this.#runtime = host.runtime
    this.#store = dependencies.store ?? (() => {})
    this.#onEvent = dependencies.onEvent ?? (() => {})
    this.#isRemoved = dependencies.isRemoved
    this.#isNetworkBooted = dependencies.isNetworkBooted
    this.#remembered = dependencies.remembered
    this.#startedAtMs = host.runtime.nowMs
    this.#seeds = options.seeds ?? []
    const kept = this.#readStoredState(options.kept)
    const { runtime } = host
    this.#owner = new DescriptorOwner(
      { runtime, onMinted: (descriptor) => this.#announce(descriptor) },
      {
        name: options.name,
        addresses: options.addresses,
        attributes: checkAttributes(options.attributes),
        startSequence: Math.max(options.startSequence ?? 0, Math.floor(runtime.wallMs), kept.sequence + 1),
      },
    )
    this.#attributes = this.#owner.current().attributes
    this.#offers = new Offers({ onFailed: (source, cause) => this.#onEvent({ type: 'offer-failed', source, cause }) })
    const checker = options.checker ?? new DescriptorChecker()
    const own = (): Descriptor => this.#owner.current()
    const replyTimes = dependencies.links && new ReplyTimes(dependencies.links, runtime)
    this.#neighbours = new Neighbours(() => this.#selection.members(), options.ringCount)
    this.#membership = new Membership(
      {
        own,
        renewAbove: (sequence) => {
          if (sequence > own().sequence) dependencies.onOutbid?.()
          return this.#owner.renewAbove(sequence)
        },
        checker,
        onAddress: dependencies.onAddress,
        mayWatch: (peer) => this.#selection.cells.isHomePeer(peer),
        columns: options.columns,
        neighbours: () => this.partners()?.all,
        successors: () => this.partners()?.successors,
        timeRequest: replyTimes && ((peer) => replyTimes.start(peer)),
      },
      { spreadsNewcomers: false, ...options.membership },
    )
    this.#selection = new Selection(
      {
        own,
        checker,
        mayLive: (descriptor) => this.#membership.mayLive(descriptor),
        layouts: options.layouts ?? new LayoutChecker(),
        blocks: options.blocks,
        partners: () => this.partners(),
        hasRandomContacts: () => this.#secureSampling.isHealthy,
        columns: options.columns,
      },
      options.selection,
    )
    this.#sampling = this.#createSampling(
      {
        own,
        checker,
        onAddress,
        knowsAll: () => this.#needsNoShuffles(),
        wholeGrid: () => (this.#isWholeGrid ? this.#membership : undefined),
        ...(options.batch && { batch: options.batch }),
      },
      options,
      kept,
    )
    this.#past = this.#sampling.snapshot() as unknown as readonly Contact[]
    this.#secureSampling = new SecureSampling(
      {
        own,
        checker,
        onAddress,
        home: new Home(this.#selection.cells.home, options.selection?.cellCountMax),
        bootstrapContacts: () => [...this.#seeds, ...this.#past],
        hints: {
          isMonitored: (descriptor) => this.#selection.cells.hasMember(descriptor),
          isReportedDead: (descriptor) => this.#selection.isReportedDead(descriptor),
        },
        slices: options.slices,
        columns: options.columns,
      },
      options.secureSampling,
    )
    const expressions = options.expressions ?? new ExpressionCache()
    const live = new Live({ runtime, expressions, measure: () => this.#measure() })
    const plans = options.plans ?? new PlanCache()
    const densityOf = densitiesOf(this.#selection, options.selection)
    this.#answerer = new Answerer({ selection: this.#selection, runtime, plans, densityOf })
    this.#membershipEnv = host.mount(membershipWire, this.#membership, (event) => this.#onMembership(event))
    this.#selectionEnv = host.mount(selectionWire, this.#selection, (event) => this.#onSelection(event))
    let longPolls: LongPolls | undefined
    const liveEnv = host.serve(liveWire, {
      answer: (from, request): LiveReply | Promise<LiveReply> =>
        (request.waitWhile ? (longPolls ??= new LongPolls(live, liveEnv)) : live).answer(from, request),
    })
    const questionEnv = host.serve(questionWire, this.#answerer)
    if (options.followsRemoteNodes)
      this.#remoteNodes = new RemoteNodes({
        env: liveEnv,
        isRemote: (peer) => this.hasSeveralCells() && !this.#selection.cells.isHomePeer(peer),
        descriptorOf: (peer) => this.descriptorOf(peer),
        onChange: (node) => this.#notifyListeners(node),
      })
    const { search } = options
    this.#createFinder = () =>
      new Finder(
        {
          live,
          expressions,
          callEnv: liveEnv,
          replyTimes,
          roundTrips: dependencies.links?.roundTrips,
          source: new CellSource({
            selection: this.#selection,
            densityOf,
            fairSample: () => this.#secureSampling.view(runtime) ?? [],
            registrants: () => this.#secureSampling.registrants(),
            checker,
            callEnv: questionEnv,
            onAddress,
            onSilent: (peer) => this.requestProbe(peer),
            onRefused: (peer, reason) => this.#onEvent({ type: 'refused', protocol: 'selection', peer, reason }),
          }),
          descriptorOf: (peer) => this.descriptorOf(peer) ?? this.#remoteNodes?.descriptorOf(peer),
          onAddress,
          onSilent: (peer) => this.requestProbe(peer),
          onMatch: (descriptor) => this.#remoteNodes?.noteAlive(descriptor),
          onAsked: (plan) => this.#selection.notePopular(plan.askedNames),
        },
        search,
      )
    this.#samplingEnv = host.mount(samplingWire, this.#sampling, (event) => this.#onSampling(event))
    this.#secureSamplingEnv = host.mount(guestsWire, this.#secureSampling, (event) => this.#onSecureSampling(event))
  }

  own(): Descriptor {
    return this.#owner.current()
  }

  partners(): Partners | undefined {
    return this.#isWholeGrid ? this.#neighbours.current(this.#runtime) : undefined
  }

  get #isWholeGrid(): boolean {
    return this.#selection.cells.home.isWholeGrid(this.#runtime.nowMs)
  }

  sampled(): readonly Descriptor[] {
    return this.#secureSampling.view(this.#runtime) ?? this.#sampling.view()
  }

  shuffled(): readonly Descriptor[] {
    return this.#sampling.view()
  }

  update(fields: {
    name?: string
    addresses?: readonly string[]
    attributes?: Attributes
    sequenceAbove?: number
  }): void {
    if (fields.attributes !== undefined) this.#attributes = checkAttributes(fields.attributes)
    const { name, addresses, sequenceAbove } = fields
    if (sequenceAbove !== undefined) this.#owner.renewAbove(sequenceAbove)
    this.#owner.update({
      ...(name !== undefined && { name }),
      ...(addresses !== undefined && { addresses }),
      attributes: this.#attributesToSign(this.#offers.measure()),
    })
  }

  seed(contacts: readonly Contact[]): void {
    this.#seeds = [...this.#seeds, ...contacts].slice(-SEED_COUNT_MAX)
    this.#sampling.seed(contacts, this.#samplingEnv)
  }

  introduce(contact: Contact): void {
    this.seed([contact])
    this.#sampling.greet(contact, this.#samplingEnv)
  }

  settle(known: KnownGrid, registrations: RegistrationTable): void {
    this.#sampling.know(known.sample)
    this.#selection.settle(known, this.#selectionEnv)
    this.#secureSampling.settle(registrations, this.#secureSamplingEnv)
    this.#watchHome()
  }

  known(): KnownGrid {
    return this.#selection.known()
  }

  registrationsDue(): readonly VerifiedRegistration[] {
    return this.#secureSampling.registrationsDue(this.#secureSamplingEnv)
  }

  /** Probes a peer if this node watches it, and otherwise asks the peer's home cell to do so. */
  requestProbe(peer: PeerId): void {
    if (this.#membership.isWatched(peer)) this.#membership.requestProbe(peer, this.#membershipEnv)
    else this.#selection.requestProbe(peer, this.#selectionEnv)
  }

  addressesOf(peer: PeerId): readonly string[] | undefined {
    return (this.descriptorOf(peer) ?? this.#selection.cells.held().find((held) => held.peer === peer))?.addresses
  }

  get selectionState(): SelectionState {
    const layout = this.#selection.newestLayout
    return {
      nodeCount: this.#selection.estimatedNodeCount(),
      homeCount: this.#selection.cells.home.grouping.cell.count,
      descriptorCount: this.#selection.cells.entryCount,
      answeredCount: this.#answerer.answeredCount,
      layout: layout === undefined ? 0 : layoutId(layout),
      isLayoutUsed: this.#selection.queryTable(this.#runtime) !== undefined,
      epoch: layout?.epoch ?? 0,
      groupings: layout?.groupings ?? [],
    }
  }

  get secureSamplingState(): SecureSamplingState {
    return this.#secureSampling.state(this.#runtime)
  }

  leave(): void {
    this.#membership.leave(this.#membershipEnv)
  }

  kept(): Plain {
    return { sequence: this.#owner.current().sequence, reserve: this.#sampling.snapshot() }
  }

  list(): readonly NodeInfo[] {
    const others = [...this.#membership.members()].map((member) => this.#infoOf(member))
    for (const node of this.#remembered?.list() ?? [])
      if (!this.#membership.get(node.id) && this.#selection.cells.isHomePeer(node.id)) others.push(node)
    const isRemoved = this.#isRemoved
    return [this.#ownInfo(), ...(isRemoved ? others.filter(({ id }) => !isRemoved(id)) : others)]
  }

  hasSeveralCells(): boolean {
    return !this.#selection.isOneCell
  }

  get(id: PeerId): NodeInfo | undefined {
    if (id === this.#runtime.self) return this.#ownInfo()
    const member = this.#membership.get(id)
    if (member) return this.#infoOf(member)
    const remembered = this.#remembered?.get(id)
    return remembered && this.#selection.cells.isHomePeer(id) ? remembered : this.#remoteNodes?.get(id)
  }

  /** To the failure detector, a member that has restarted with another protocol version is gone. */
  #infoOf(member: Parameters<typeof infoOf>[0]): NodeInfo {
    const remembered = isGone(member.state) ? this.#remembered?.get(member.peer) : undefined
    return remembered?.protocol === undefined ? infoOf(member) : remembered
  }

  isNetworkBooted(id: PeerId): boolean {
    return this.#isNetworkBooted?.(id) === true
  }

  watch(listener: (node: NodeInfo) => void): () => void {
    // Wrap the listener so that registering it twice gives two independent subscriptions.
    const own = (node: NodeInfo): void => listener(node)
    const listeners = (this.#listeners ??= new Set()).add(own)
    return () => void listeners.delete(own)
  }

  offer(source: string, read: (earlier: Attributes) => Attributes): () => void {
    const stop = this.#offers.add(source, read)
    this.#measure()
    return stop
  }

  remeasure(): void {
    this.#measure()
  }

  find(query: Query, options: FindOptions): Promise<FindResult> {
    return (this.#finder ??= this.#createFinder()).find(query, options)
  }

  async sweep(timeoutMs: number): Promise<Sweep> {
    const { descriptors, isExhausted, stats } = await this.candidates(timeoutMs)
    for (const descriptor of descriptors) this.#remoteNodes?.remember(descriptor)
    const sinceMs = this.#runtime.nowMs
    const nodes = descriptors
      .filter(({ peer }) => !this.#isRemoved?.(peer))
      .map((descriptor) => infoOf({ peer: descriptor.peer, state: 'alive', sinceMs, descriptor }))
    return { nodes, isComplete: isExhausted && stats.failedCount === 0 }
  }

  candidates(timeoutMs: number, query?: Query): Promise<Swept> {
    return (this.#finder ??= this.#createFinder()).sweep(timeoutMs, query)
  }

  watchQuery(where: string, options: WatchOptions): Promise<void> {
    return (this.#finder ??= this.#createFinder()).watch(where, options, (listener) => this.watch(listener))
  }

  /** Measures this node's attributes, and updates the descriptor if the set of dynamic labels has changed. */
  #measure(): { static: Attributes; dynamic: Attributes } {
    const dynamic = this.#offers.measure()
    if (dynamic !== this.#measured) {
      const toSign = this.#attributesToSign(dynamic)
      if (!equalAttributes(toSign, this.#owner.current().attributes)) this.#owner.update({ attributes: toSign })
      this.#measured = dynamic
    }
    return { static: this.#owner.current().attributes, dynamic }
  }

  #attributesToSign(dynamic: Attributes): Attributes {
    return withUniqueNames({ ...this.#attributes, ...attributesToDescribe(dynamic) })
  }

  #createSampling(
    dependencies: ConstructorParameters<typeof Sampling>[0],
    options: DiscoveryOptions,
    kept: StoredState,
  ): Sampling {
    const start = { ...options.sampling, ...(options.seeds && { seeds: options.seeds }) }
    try {
      return new Sampling(dependencies, { ...start, reserve: kept.reserve })
    } catch (cause) {
      this.#onEvent({ type: 'kept-damaged', cause })
      return new Sampling(dependencies, start)
    }
  }

  #readStoredState(stored: unknown): StoredState {
    try {
      if (stored !== undefined) return readStoredState(stored)
    } catch (cause) {
      this.#onEvent({ type: 'kept-damaged', cause })
    }
    return { sequence: -1, reserve: [] }
  }

  /** Returns whether the home cell or secure sampling supplies all the random nodes that this node needs. */
  #needsNoShuffles(): boolean {
    const { cells, isOneCell, newestLayout, needsLayout } = this.#selection
    if (!cells.home.isReady(this.#runtime.nowMs)) return false
    if (isOneCell) return true
    return (
      (newestLayout !== undefined || !needsLayout) && !cells.home.grouping.isSmall && this.#secureSampling.isHealthy
    )
  }

  #onSampling(event: SamplingEvent): void {
    if (event.type === 'reserve-changed') this.#store(this.kept())
    else if (event.type === 'silent') this.requestProbe(event.peer)
    else if (event.type === 'refused') this.#onEvent({ ...event, protocol: 'sampling' })
    else this.#onShuffled(event.descriptors)
  }

  /**
   * Handles descriptors from a shuffle, which the sender was free to choose. Once secure sampling supplies contacts in
   * other cells, only home cell members matter here, because they heal partitions.
   */
  #onShuffled(descriptors: readonly Descriptor[]): void {
    const { cells } = this.#selection
    for (const descriptor of descriptors) {
      const registrant = this.#secureSampling.draw(this.#runtime)
      this.#selection.observe(registrant ?? descriptor)
      if (cells.isHome(descriptor) || registrant === undefined) this.#routeHearsay(descriptor)
    }
  }

  #onSecureSampling(event: SecureSamplingEvent): void {
    if (event.type === 'came') this.#onRegistered(event.descriptor, event.isFresh)
    else if (event.type === 'seed') this.#membership.invite(event.contact, this.#membershipEnv)
    else if (event.type === 'met') this.#onMet(event.descriptor)
    else if (event.type === 'alive') this.#sampling.remember(event.descriptor, this.#samplingEnv)
    else if (event.type === 'silent') this.requestProbe(event.peer)
    else this.#onEvent({ ...event, protocol: 'guests' })
  }

  /** Handles a registrant. Registrations outlive their nodes, so an unknown member must introduce itself first. */
  #onRegistered(descriptor: Descriptor, isFresh: boolean): void {
    const { cells } = this.#selection
    if (this.#secureSampling.isHealthy) this.#selection.observe(descriptor)
    if (cells.home.grouping.isSmall) this.#routeHearsay(descriptor)
    else if (!cells.isHome(descriptor)) this.#selection.learnContact(descriptor, isFresh, this.#selectionEnv)
    else if (cells.home.isReady(this.#runtime.nowMs)) this.#membership.hearOf(descriptor, this.#membershipEnv)
  }

  /**
   * Handles a node named in a referral. Only home cell members are accepted, since the choice may be biased. Without a
   * fair sample all are accepted, because this node may have been lured into a fake cell.
   */
  #onMet(descriptor: Descriptor): void {
    if (this.#selection.cells.isHome(descriptor) || !this.secureSamplingState.isFair) this.#routeHearsay(descriptor)
  }

  #onSelection(event: SelectionEvent): void {
    if (event.type === 'heard') this.#routeDescriptor(event.descriptor)
    else if (event.type === 'silent') this.requestProbe(event.peer)
    else if (event.type === 'unvouched') this.#onUnvouched(event.descriptor)
    else if (event.type === 'doubted') this.#onProbeRequested(event.peer)
    else if (event.type === 'declared-dead') this.#owner.renewAbove(event.sequence)
    else if (event.type === 'rehomed') this.#watchHome()
    else if (event.type === 'refused') this.#onEvent({ ...event, protocol: 'selection' })
  }

  /** Routes a descriptor to membership if it is in the home cell, and otherwise to selection. */
  #routeDescriptor(descriptor: Descriptor): void {
    if (this.#selection.cells.isHome(descriptor)) this.#membership.learn(descriptor, this.#membershipEnv)
    else this.#selection.learn(descriptor, this.#selectionEnv)
  }

  /**
   * Routes a descriptor whose node may have died minutes ago. An unknown member must introduce itself first, unless this
   * node is still joining and would have to ask them all.
   */
  #routeHearsay(descriptor: Descriptor): void {
    const { home } = this.#selection.cells
    if (!this.#selection.cells.isHome(descriptor)) return this.#selection.learn(descriptor, this.#selectionEnv)
    if (home.isReady(this.#runtime.nowMs)) return this.#membership.hearOf(descriptor, this.#membershipEnv)
    home.noteHearsay(descriptor, this.#runtime.nowMs)
    this.#membership.learn(descriptor, this.#membershipEnv)
  }

  #onUnvouched(descriptor: Descriptor): void {
    if (this.#membership.isWatched(descriptor.peer)) this.#membership.unwatch(descriptor.peer, this.#membershipEnv)
    this.#membership.hearOf(descriptor, this.#membershipEnv)
  }

  /** Handles another node's request to check a home cell member. */
  #onProbeRequested(peer: PeerId): void {
    const member = this.#membership.get(peer)
    if (member === undefined) return
    if (isGone(member.state)) this.#selection.sendDeathNotice(member.descriptor, this.#selectionEnv)
    else this.#membership.requestProbe(peer, this.#membershipEnv)
  }

  #watchHome(): void {
    const isHome = (descriptor: Descriptor): boolean => this.#selection.cells.isHome(descriptor)
    const before = this.#remoteNodes ? [...this.#membership.members()] : []
    this.#membership.watchOnly(isHome, this.#membershipEnv)
    for (const { state, descriptor } of before)
      if (state === 'alive' && !isHome(descriptor)) this.#remoteNodes?.noteAlive(descriptor)
    for (const descriptor of this.#selection.members())
      if (descriptor.peer !== this.#runtime.self) this.#membership.learn(descriptor, this.#membershipEnv)
  }

  #onMembership(event: MembershipEvent): void {
    if (event.type === 'refused') return this.#onEvent({ ...event, protocol: 'membership' })
    this.#neighbours.noteChange()
    if (event.type === 'forgotten') return this.#selection.forgetDeath(event.peer)
    const { peer, state, descriptor } = event.member
    if (isGone(state)) {
      this.#selection.markDead(descriptor, this.#selectionEnv, this.#membership.areFailuresIsolated)
      this.#sampling.forget(peer, state === 'left' ? 'left' : 'dead')
      this.#secureSampling.forget(peer, this.#secureSamplingEnv)
    } else {
      this.#selection.learnHome(descriptor, this.#selectionEnv)
      if (state === 'alive' && this.#isWholeGrid) this.#sampling.know([descriptor])
      // A large cell would flush the passive view, which should also hold nodes of other cells.
      const isNotable = event.before !== undefined || this.#membership.watchedCount <= REMEMBERED_COUNT_MAX
      if (state === 'alive' && isNotable) this.#sampling.remember(descriptor, this.#samplingEnv)
    }
    this.#notifyListeners(infoOf(event.member))
  }

  descriptorOf(peer: PeerId): Descriptor | undefined {
    if (peer === this.#runtime.self) return this.#owner.current()
    return this.#membership.get(peer)?.descriptor ?? this.#selection.cells.get(peer)
  }

  /** Returns the addresses of a live home cell member. */
  #liveAddressesOf(peer: PeerId): readonly string[] | undefined {
    const member = this.#membership.get(peer)
    return member === undefined || isGone(member.state) ? undefined : member.descriptor.addresses
  }

  /** Spreads this node's new descriptor and notifies the listeners. */
  #announce(descriptor: Descriptor): void {
    this.#selection.announce(descriptor, this.#selectionEnv)
    this.#notifyListeners(this.#ownInfo())
  }

  #notifyListeners(node: NodeInfo): void {
    if (this.#listeners !== undefined) for (const listener of this.#listeners) listener(node)
  }

  #ownInfo(): NodeInfo {
    const { peer, name, attributes, addresses, sequence } = this.#owner.current()
    return { id: peer, name, state: 'alive', sinceMs: this.#startedAtMs, attributes, addresses, sequence }
  }
}

/** The number of home cell members up to which every new one enters the passive view. */
const REMEMBERED_COUNT_MAX = 64
/** The maximum number of seeds. The oldest are dropped first. */
const SEED_COUNT_MAX = 64

function infoOf({
  peer,
  state,
  sinceMs,
  descriptor,
}: Pick<Member, 'peer' | 'state' | 'sinceMs' | 'descriptor'>): NodeInfo {
  const { name, attributes, addresses, sequence } = descriptor
  return { id: peer, name, state, sinceMs, attributes, addresses, sequence }
}
