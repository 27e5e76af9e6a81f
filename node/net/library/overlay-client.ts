import { staggered } from '../../../lib/common/index.ts'
import { BoundedMap, DescriptorChecker, ExpressionCache, Finder, Live, liveWire } from '../../../overlay/index.ts'
import { RateLimit, RoostError, shuffle } from '../../../overlay/index.ts'
import type { CallEnv, CandidateStream, Contact, Descriptor, NodeInfo, PeerId } from '../../../overlay/index.ts'
import type { SeekOptions, SourceStats, Swept } from '../../../overlay/index.ts'
import { ApplicationPool } from './application-pool.ts'
import { CANDIDATES_COUNT_MAX, CANDIDATES_MS_MAX, CANDIDATES_PACE, candidatesWire } from './gateway.ts'
import type { CandidatesReply, CandidatesRequest } from './gateway.ts'
import { Participant, SILENT_MS, type ParticipantParts } from './participant.ts'

/** How long a gateway may take to answer before the next one is asked as well, and how many known members are tried. */
const STAGGER_MS = 1_000
const TRIED_COUNT_MAX = 8
/** The size of the sample of members, and the time until it is replaced or, after a failure, requested again. */
const SAMPLE_COUNT = 64
const REFRESH_MS = 60_000
const RETRY_MS = 3_000
/** Members cannot dial a client, so they never close its connections. It closes them after this time without use. */
const IDLE_MS = 15_000

const UNANSWERED: SourceStats = {
  grouping: [],
  cellCount: 0,
  contactCount: 0,
  roundTripCount: 0,
  heldCount: 0,
  failedCount: 1,
}

/** A node that only searches. It signs no descriptor and does not gossip, so no member lists, probes or finds it. */
export class OverlayClient extends Participant {
  readonly discovery: Participant['discovery']
  readonly #env: CallEnv<CandidatesRequest, CandidatesReply>
  readonly #pool: ApplicationPool
  readonly #checker = new DescriptorChecker()
  readonly #pace = new RateLimit(CANDIDATES_PACE)
  /** The peers that may be gateways, besides the bootstrap peers. */
  readonly #contacts = new BoundedMap<PeerId, Contact>(SAMPLE_COUNT)
  #sample: readonly Descriptor[] = []
  /** The member that answered the last request, if any did. */
  #gateway: Contact | undefined
  #gatewaySeesAll = false
  #refreshAtMs = -Infinity

  constructor(parts: ParticipantParts) {
    super(parts)
    const { network } = this
    const { runtime } = network.host
    for (const contact of parts.pastPeers.contacts) this.#contacts.set(contact.peer, contact)
    this.#pool = new ApplicationPool(parts.components, network, { needs: () => false, onLost: () => {} })
    this.#env = network.host.serve(candidatesWire, { answer: refuse })
    const expressions = new ExpressionCache()
    const finder = new Finder(
      {
        expressions,
        live: new Live({ runtime, expressions, measure: refuse }),
        callEnv: network.host.serve(liveWire, { answer: refuse }),
        source: { seek: (_plan, options) => this.#seek(options) },
        descriptorOf: () => undefined,
        onAddress: (peer, addresses) => network.know(peer, addresses),
        onSilent: () => {},
        onAsked: () => {},
      },
      { silentMs: SILENT_MS },
    )
    this.discovery = {
      find: (query, options) => finder.find(query, options),
      watchQuery: (where, options) => finder.watch(where, options, () => () => {}),
    }
  }

  cell(): readonly NodeInfo[] {
    return []
  }

  known(): readonly Descriptor[] {
    return this.#sample
  }

  sampled(): readonly Descriptor[] {
    return this.#sample
  }

  async sweep(timeoutMs: number): Promise<Swept> {
    return this.#collect({ where: 'true', count: CANDIDATES_COUNT_MAX, timeoutMs: allowedMs(timeoutMs) })
  }

  seesAll(): boolean {
    return this.#gateway !== undefined && this.#gatewaySeesAll
  }

  override async stop(): Promise<void> {
    await super.stop()
    await this.network.stop()
    if (this.hasJoined) await this.#save()
  }

  protected override get mustJoin(): boolean {
    return true
  }

  protected isSettled(): boolean {
    return this.hasJoined
  }

  protected addressesOf(): undefined {
    return undefined
  }

  protected isIsolated(): boolean {
    return this.#gateway === undefined
  }

  protected async greet(contact: Contact): Promise<void> {
    if (this.#gateway || contact.peer === this.network.host.self) return
    this.#contacts.renew(contact.peer, contact)
    await this.#refresh([contact])
  }

  protected tick(): void {
    if (this.nowMs >= this.#refreshAtMs) void this.#refresh()
    for (const peer of this.network.connectedPeers())
      this.#closeIfIdle(peer).catch((error: unknown) => this.network.log.debug({ peer, error }, 'cannot close'))
  }

  /** Replaces the sample of members. Never rejects. */
  async #refresh(gateways?: readonly Contact[]): Promise<void> {
    this.#refreshAtMs = this.nowMs + REFRESH_MS
    try {
      const request = { where: 'true', count: SAMPLE_COUNT, timeoutMs: CANDIDATES_MS_MAX }
      this.#sample = (await this.#collect(request, gateways)).descriptors.slice(0, SAMPLE_COUNT)
    } catch {
      // `#collect` has recorded the failure, and scheduled another attempt.
      return
    }
    for (const { peer, addresses } of this.#sample) {
      if (addresses.length > 0) this.#contacts.renew(peer, { peer, addresses })
      this.parts.onMember(peer, true)
    }
    this.hasJoined = true
    if (!this.stopped.aborted) await this.#save()
  }

  #save(): Promise<void> {
    const reserve = Array.from(this.#contacts.values(), ({ peer, addresses }) => ({ peer, addresses }))
    return this.parts.pastPeers.save({ sequence: 0, reserve })
  }

  /** Each request starts a new random sweep, so it must ask for the candidates that are known already too. */
  #seek({ where, except, deadlineMs, signal, onFound }: SeekOptions): CandidateStream {
    let givenCount = 0
    const stream = {
      isExhausted: false,
      stats: UNANSWERED,
      more: async (moreCount: number): Promise<void> => {
        const count = Math.min(CANDIDATES_COUNT_MAX, 2 * givenCount + except.size + moreCount)
        const timeoutMs = allowedMs(deadlineMs - this.nowMs)
        const swept = await this.#collect({ where, count, timeoutMs }).catch(() => undefined)
        if (swept === undefined || signal.aborted) return
        const { descriptors, isExhausted, stats } = swept
        givenCount = count
        stream.isExhausted = isExhausted
        stream.stats = { ...stats, contactCount: stats.contactCount + 1, roundTripCount: stats.roundTripCount + 1 }
        onFound(descriptors)
      },
    }
    return stream
  }

  /** Returns the reply of the first gateway that answers, with only its valid descriptors. Throws `PEER_UNREACHABLE`. */
  async #collect(request: CandidatesRequest, gateways = this.#gateways()): Promise<Swept> {
    const attempts = gateways.map((gateway) => async () => ({ gateway, swept: await this.#ask(gateway, request) }))
    try {
      const { gateway, swept } = await staggered(attempts, STAGGER_MS)
      this.#gateway = gateway
      this.#gatewaySeesAll = swept.seesAll
      if (!swept.seesAll) this.#refreshAtMs = Math.min(this.#refreshAtMs, this.nowMs + RETRY_MS)
      return this.#verified(swept)
    } catch (error) {
      this.joinFailure = error
      if (gateways.some(({ peer }) => peer === this.#gateway?.peer)) this.#gateway = undefined
      this.#refreshAtMs = Math.min(this.#refreshAtMs, this.nowMs + RETRY_MS)
      throw this.unreachable()
    }
  }

  #gateways(): readonly Contact[] {
    const { rng, self } = this.network.host.runtime
    const known = shuffle([...this.#contacts.values()], rng).slice(0, TRIED_COUNT_MAX)
    const all = [...(this.#gateway && this.#gatewaySeesAll ? [this.#gateway] : []), ...known, ...this.parts.bootstrap]
    return Array.from(
      Map.groupBy(all, ({ peer }) => peer),
      ([peer, same]) => ({ peer, addresses: [...new Set(same.flatMap(({ addresses }) => addresses))] }),
    ).filter(({ peer }) => peer !== self)
  }

  async #ask({ peer, addresses }: Contact, request: CandidatesRequest): Promise<CandidatesReply> {
    while (!this.#pace.allows(peer, this.nowMs)) await this.#env.sleep(CANDIDATES_PACE.intervalMs)
    this.network.know(peer, addresses)
    return this.#env.call(peer, request, { timeoutMs: request.timeoutMs })
  }

  #verified({ descriptors, isExhausted, stats }: Swept): Swept {
    const { runtime } = this.network.host
    // The overlay may still list this node from a run as a member.
    const others = descriptors.filter(({ peer }) => peer !== runtime.self)
    const checked = others.map((descriptor) => this.#checker.check(descriptor, runtime))
    const valid = checked.flatMap((result) => (result.ok ? [result.descriptor] : []))
    for (const { peer, addresses } of valid) this.network.know(peer, addresses)
    if (valid.length < others.length) {
      const message = 'resourceDiscovery: ignoring members whose announcements are expired or invalid'
      const hint = 'check the clocks of this node and the members'
      this.parts.reporter.report('clock', new RoostError('USAGE', message, { hint }))
    }
    return { descriptors: valid, isExhausted: isExhausted && valid.length === others.length, stats }
  }

  async #closeIfIdle(peer: PeerId): Promise<void> {
    const { network } = this
    const { driver } = network
    const isIdle = (): boolean => driver.quietMsOf(peer) >= IDLE_MS && driver.openWorkCountOf(peer) === 0
    const spare = () => network.connectionsWith(peer).filter((one) => network.hasDialed(one) && this.#pool.isSpare(one))
    if (!isIdle() || spare().length === 0 || !(await this.#pool.prepare(peer, false)) || !isIdle()) return
    await Promise.all(spare().map((connection) => connection.close()))
  }
}

/** Returns the nearest time that a gateway accepts for a request. */
function allowedMs(timeoutMs: number): number {
  return Math.ceil(Math.max(1, Math.min(CANDIDATES_MS_MAX, timeoutMs)))
}

function refuse(): never {
  throw new RoostError('PROTOCOL_UNKNOWN', 'this node is only a client of the overlay')
}
