import { Backoff, Semaphore, type PeerId } from '../../../overlay/index.ts'
import {
  OFFER_BACKOFF,
  OFFER_MS_MAX,
  OFFER_SILENCE_MS,
  PLACE_BACKOFF,
  QUEUE_LOOK_MS,
  shorten,
  Waker,
  type JobId,
} from '../base/index.ts'
import type { Claim, JobReply, JobRequest, QueuePlace } from '../model/index.ts'
import { inBackground, isStopping, unlessStopping, type JobContext } from '../ports/index.ts'
import {
  AGE_MS,
  UnitQueue,
  believedAgeMs,
  fits,
  assignGpus,
  leastOf,
  minus,
  narrowGpus,
  type Forecast,
  type NodeState,
  type Plan,
  type Preemptible,
  type Preemption,
  type QueueNode,
  type UnitRequest,
  type Demand,
  type Resources,
} from '../scheduling/index.ts'
import type { BackfillWindow } from '../why/index.ts'
import type { Blocker, IdleClaims } from './idle-claims.ts'
import { hasSameTerms, idOf, lowestClaim, type Entry, type SponsoredRequest } from './queue-entry.ts'

/**
 * A worker's queue of waiting jobs. A job waits at several nodes, and its controller takes whichever is free first.
 * This is Sparrow's late binding (Ousterhout, Wendell, Zaharia and Stoica, SOSP 2013).
 *
 * After each change the node replans (`scheduling/unit-queue.ts`) and sends an *offer* for each job that could start.
 * An offer is not binding: only a hold takes resources, and only if the latest plan allows it. If two gangs wait for
 * each other's nodes, the higher-ranked one therefore takes over the other's offer (wound-wait: Rosenkrantz, Stearns
 * and Lewis, ACM TODS 3(2), 1978). All nodes rank gangs alike (`scheduling/queue-order.ts`), so the first gang waits
 * only for running units.
 *
 * Entries are not verified. `idle-claims.ts` limits what a controller can gain by lying.
 *
 * The queue is not persisted. After a restart, controllers refresh their entries, which regain their positions.
 */
export class NodeQueue {
  readonly #context: JobContext
  readonly #node: QueuedNode
  readonly #queue: UnitQueue
  readonly #claims: IdleClaims
  readonly #entries = new Map<string, Entry>()
  /**
   * The entries with an open offer. Those also in `#backfilled` are gangs whose resources are backfilled until their other
   * nodes are ready.
   */
  #offered: ReadonlySet<Entry> = new Set()
  #backfilled: ReadonlySet<Entry> = new Set()
  /** The entries that would start now if no gang had to wait for its other nodes. */
  #inTurn: ReadonlySet<Entry> = new Set()
  #estimates: { readonly madeMs: number; readonly byId: ReadonlyMap<string, Forecast> } | undefined
  /** The last job that would have fitted, but was refused because of the queue. It may poll instead of queueing. */
  #turnedAway: { readonly sponsor: string; readonly atMs: number } | undefined
  #first: { readonly foundMs: number; readonly request: UnitRequest } | undefined
  #isPolling = false
  #looksCount = 0
  #isToSettle = false

  constructor(context: JobContext, node: QueuedNode, claims: IdleClaims) {
    this.#claims = claims
    this.#context = context
    this.#node = node
    this.#queue = new UnitQueue(node)
  }

  /** Subtracts the resources offered to queued jobs from the given free resources. */
  beside(free: Resources): Resources {
    let left = free
    const demoted = this.#claims.demotions()
    for (const entry of this.#offered) {
      const request =
        this.#backfilled.has(entry) || demoted.has(entry.request.sponsor) ? undefined : this.#queue.get(entry.id)
      if (request) left = minus(left, assignGpus(request, left))
    }
    return leastOf(left, free)
  }

  /** The backfill reservation for the first job that cannot start yet. */
  get next(): BackfillWindow | undefined {
    const node = this.#node.state()
    const { reserved } = this.#queue.plan(node)
    return (
      reserved && {
        startInMs: Math.ceil(reserved.fromMs - node.nowMs),
        spare: leastOf(reserved.spare, this.#node.capacity),
      }
    )
  }

  /** Returns the first unit that is ready to start and passes a test. The search scans the queue, so it is cached. */
  first(passes: (request: UnitRequest) => boolean): UnitRequest | undefined {
    if (this.#queue.count === 0) return undefined
    const { nowMs } = this.#context.runtime
    const known = this.#first
    if (known && this.#queue.get(known.request.unitId) && nowMs - known.foundMs < ESTIMATE_REUSED_MS_MAX)
      return known.request
    const demoted = this.#claims.demotions()
    const isReady = ({ isStandby, notBeforeMs = nowMs, owner, sponsor = owner }: UnitRequest): boolean =>
      !isStandby && notBeforeMs <= nowMs && !demoted.has(sponsor)
    const request = this.#queue.first(this.#node.state(), (one) => isReady(one) && passes(one))
    this.#first = request && { foundMs: nowMs, request }
    return request
  }

  wait(from: PeerId, asked: JobRequest & { type: 'wait' }, demand: Demand): JobReply {
    const { nowMs } = this.#context.runtime
    const { revision = 0, chancePercent } = asked
    let request = this.#requestOf(from, { ...demand, jobId: asked.jobId }, asked.claim)
    const { unitId: id } = request
    const earlier = this.#entries.get(id)
    if (earlier && earlier.revision < revision) {
      request = { ...request, queuedAtMs: earlier.request.queuedAtMs }
      this.#forget(id)
    }
    const refusal =
      this.#node.queueBlocker(request, asked.jobId) ?? this.#seniorityBlocker(request) ?? this.#add(request)
    if (refusal !== undefined) return { type: 'refused', reason: shorten(refusal) }
    this.#queue.expect(id, asked.notBeforeInMs === undefined ? undefined : nowMs + asked.notBeforeInMs)
    this.#queue.setStandby(id, asked.isStandby === true)
    const untilMs = nowMs + asked.forMs
    const entry = this.#entries.get(id)
    if (entry) Object.assign(entry, { untilMs, chancePercent })
    else {
      const waker = new Waker(this.#context.sleep)
      this.#entries.set(id, {
        id,
        request,
        jobId: asked.jobId,
        controller: from,
        waker,
        enteredMs: earlier?.enteredMs ?? nowMs,
        revision,
        chancePercent,
        untilMs,
        takesWithdrawals: asked.isStandby !== undefined,
        isOffering: false,
      })
    }
    if (entry || !asked.isStandby || fits(request, this.#node.state().free)) this.#settleSoon()
    this.#node.onWaiting()
    this.#startPolling()
    const place = asked.isStandby ? undefined : this.#placeOf(id)
    return { type: 'waiting', isNew: !entry, ...(place && { place }) }
  }

  /** Returns the place that a new unit would get, without queueing it. */
  placeFor(demand: Demand, claim: Claim): QueuePlace {
    const node = this.#node.state()
    const request = { ...this.#requestOf(claim.owner, { ...demand, jobId: 'new' }, claim), sponsor: claim.owner }
    const { aheadCount, isGuess, likelyAtMs } = this.#queue
      .estimate(node, this.#chanceOf, request)
      .find(({ unitId }) => unitId === request.unitId)!
    return {
      aheadCount,
      isGuess,
      ...(likelyAtMs !== undefined && { likelyInMs: Math.max(0, Math.ceil(likelyAtMs - node.nowMs)) }),
    }
  }

  readonly #chanceOf = (unitId: string): number => this.#entries.get(unitId)?.chancePercent ?? 100

  /** Removes jobs, and replans once they have all gone. */
  leave(from: PeerId, ...jobIds: readonly JobId[]): void {
    const entries = jobIds.flatMap((jobId) => this.#entries.get(idOf(from, jobId)) ?? [])
    const areStandbys = entries.every(({ id }) => this.#queue.get(id)?.isStandby)
    for (const { id } of entries) this.#forget(id)
    // The resources that were offered are idle until the next plan.
    if (entries.some((entry) => this.#offered.has(entry))) this.settle()
    else if (!areStandbys) this.#settleSoon()
  }

  /**
   * Removes a unit from the queue and returns the resources that it may hold, or returns why others go first. A gang
   * asks only when its other nodes are ready.
   */
  admit(from: PeerId, asked: Wanted, unitId: string, claim: Claim = lowestClaim(from)): Demand | string {
    const count = this.#queue.count
    if (count === 0) return asked
    const id = idOf(from, asked.jobId)
    const request = this.#requestOf(from, asked, claim)
    // Only the hold's claim is compared with the signed job, so it must not use a position won with other terms.
    if (!hasSameTerms(this.#entries.get(id)?.request ?? request, request)) this.leave(from, asked.jobId)
    const entry = this.#entries.get(id)
    if (entry) this.#queue.expect(id, undefined)
    const planned =
      entry && this.#honoursOffer(entry, request)
        ? request
        : this.#queue.plan(this.#node.state(), entry ? undefined : request).starts.find((start) => start.unitId === id)
    if (!planned || this.#seniorityBlocker(request) !== undefined) {
      this.#turnedAway = { sponsor: request.sponsor, atMs: this.#context.runtime.nowMs }
      return `other jobs go first: ${count} ${count === 1 ? 'unit is' : 'units are'} queued`
    }
    for (const senior of this.#seniorsOf(entry?.request ?? request))
      (senior.passedBy ??= new Set()).add(request.sponsor)
    this.#claims.admitted(id, unitId)
    this.#forget(id)
    return narrowGpus(asked, planned)
  }

  /**
   * Returns whether a gang may take a hold even if the plan has just changed. It has all its offers, so refusing would
   * waste its holds on every other node. GPUs are excluded, because only the plan can choose them.
   */
  #honoursOffer({ keptSinceMs, outbidMs = -Infinity }: Entry, { gang, gpuChoice }: UnitRequest): boolean {
    const isRecent = keptSinceMs !== undefined || this.#context.runtime.nowMs - outbidMs < HONOURED_MS
    return isRecent && gang !== undefined && gpuChoice === undefined
  }

  /** Replans and sends offers. Call it whenever free resources change. */
  settle(): void {
    const before = this.#offered
    if (before.size === 0 && this.#queue.count === 0) return
    const entriesOf = (plan: Plan | undefined): Entry[] =>
      plan?.starts.map(({ unitId }) => this.#entries.get(unitId)!) ?? []
    const node = this.#node.state()
    // Every unit needs a core, so a full node need not scan its queue.
    const isFull = node.free.cores === 0
    const plan = isFull ? { starts: [] } : this.#queue.plan(node)
    const next = entriesOf(plan)
    const inTurn = isFull ? [] : entriesOf(this.#queue.planIfReady(node) ?? plan)
    this.#inTurn = new Set(inTurn)
    this.#backfilled = new Set(inTurn.filter((entry) => !next.includes(entry)))
    this.#offered = new Set([...next, ...this.#backfilled])
    for (const entry of before) {
      if (next.includes(entry)) continue
      if (entry.takesWithdrawals && !this.#offered.has(entry)) entry.waker.wake()
      if (entry.keptSinceMs !== undefined) entry.outbidMs = node.nowMs
      delete entry.keptSinceMs
      this.#claims.withdrawn(entry.id)
    }
    for (const entry of next) {
      entry.keptSinceMs ??= node.nowMs
      this.#claims.offered(entry.id, entry.request.sponsor)
    }
    this.#claims.blocking(this.#blockerIn(plan, node))
    for (const entry of this.#offered) {
      if (before.has(entry)) continue
      if (entry.isOffering) entry.waker.wake()
      else inBackground(this.#context, entry.jobId, this.#sendOffers(entry))
    }
    this.#node.onWaiting()
  }

  /** Returns, in queue order, the waiting units that could start by preempting some of these units. */
  preemptions(preemptible: readonly Preemptible[]): PlannedPreemption[] {
    return this.#queue.preemptions(this.#node.state(), preemptible).flatMap((preemption) => {
      const { id, jobId, controller, request } = this.#entries.get(preemption.request.unitId)!
      const onEvicting = (): void => {
        this.#claims.preempted(id, request.sponsor)
        if (!this.#entries.has(id)) this.#claims.abandoned(id)
      }
      return this.#claims.mayPreempt(request.sponsor) ? [{ ...preemption, jobId, controller, onEvicting }] : []
    })
  }

  /** Returns the head of the queue if another sponsor's job would fit in the resources that are kept for it. */
  #blockerIn({ starts, reserved }: Plan, { free, nowMs }: NodeState): Blocker | undefined {
    const head = reserved && this.#entries.get(reserved.unitId)
    const left = starts.reduce<Resources>(minus, free)
    if (!head || left.cores === 0) return undefined
    const { sponsor } = head.request
    const away = this.#turnedAway
    const isBlocked = (entry: Entry): boolean =>
      entry.request.sponsor !== sponsor && !this.#offered.has(entry) && fits(entry.request, left)
    const isInTheWay =
      (away && away.sponsor !== sponsor && nowMs - away.atMs < 2 * PLACE_BACKOFF.lastMs) ||
      [...this.#entries.values()].some(isBlocked)
    const awaitsGang = (this.#queue.get(head.id)?.notBeforeMs ?? -Infinity) >= reserved.fromMs
    return isInTheWay ? { key: head.id, sponsor, awaitsGang } : undefined
  }

  /**
   * Returns why a new gang may not enter ahead of one that has waited here for `AGE_MS`. All nodes must order gangs
   * alike, so a node cannot correct a false age. Instead, each sponsor may pass such a gang only once.
   */
  #seniorityBlocker(request: SponsoredRequest): string | undefined {
    if (this.#entries.has(request.unitId)) return undefined
    const isRepeated = this.#seniorsOf(request).some(({ passedBy }) => passedBy?.has(request.sponsor))
    return isRepeated ? 'a job that has waited here for over a day goes first' : undefined
  }

  /** Returns the long-waiting gangs of other sponsors that this gang passes only by claiming to be older still. */
  #seniorsOf({ gang, sponsor, priority }: SponsoredRequest): Entry[] {
    const { nowMs, wallMs } = this.#context.runtime
    if (!gang || wallMs - gang.sinceMs < AGE_MS) return []
    return [...this.#entries.values()].filter(
      ({ request, enteredMs }) =>
        nowMs - enteredMs >= AGE_MS &&
        request.sponsor !== sponsor &&
        request.priority === priority &&
        (request.gang?.sinceMs ?? -Infinity) > gang.sinceMs,
    )
  }

  /** Replans at once if the queue is short. Otherwise batches changes, because a plan may scan the whole queue. */
  #settleSoon(): void {
    if (this.#isToSettle || this.#node.state().free.cores === 0) return
    if (this.#queue.count < SETTLED_AT_ONCE_MAX) return this.settle()
    this.#isToSettle = true
    const settling = this.#context.sleep(SETTLE_MS).then(() => {
      this.#isToSettle = false
      this.settle()
    })
    inBackground(this.#context, this.#context.runtime.self, settling)
  }

  has(isWanted: (jobId: JobId) => boolean): boolean {
    for (const { jobId } of this.#entries.values()) if (isWanted(jobId)) return true
    return false
  }

  /** Empties the queue. */
  clear(): void {
    for (const id of this.#entries.keys()) this.#forget(id)
  }

  /** Repeats an offer until the controller takes it, declines it or stays silent for too long. */
  async #sendOffers(entry: Entry): Promise<void> {
    const { runtime } = this.#context
    const backoff = new Backoff(runtime.rng, OFFER_BACKOFF)
    let heardMs = runtime.nowMs
    entry.isOffering = true
    while (this.#isOffered(entry)) {
      try {
        const turn = entry.request.gang && this.#inTurn.has(entry) && { isInTurn: true }
        const reply = await this.#context.ask(entry.controller, { type: 'offer', jobId: entry.jobId, ...turn })
        heardMs = runtime.nowMs
        const keptMs = heardMs - (entry.keptSinceMs ?? heardMs)
        if (reply.type === 'given-up' || keptMs >= OFFER_MS_MAX) this.leave(entry.controller, entry.jobId)
      } catch (thrown) {
        if (isStopping(thrown)) throw thrown
        const isSilent = runtime.nowMs - heardMs >= OFFER_SILENCE_MS
        if (isSilent && this.#isOffered(entry)) return this.#skipSilentController(entry)
      }
      if (this.#isOffered(entry)) await entry.waker.wait(backoff.next())
      // A gang that counted on a stale offer would take holds on all its other nodes in vain.
      if (entry.takesWithdrawals && !this.#offered.has(entry) && this.#entries.get(entry.id) === entry)
        await this.#context
          .ask(entry.controller, { type: 'offer', jobId: entry.jobId, isWithdrawn: true })
          .catch(unlessStopping)
    }
    entry.isOffering = false
  }

  /** Takes a silent controller's entries out of the plan until it replies or they expire. */
  async #skipSilentController(entry: Entry): Promise<void> {
    const { controller } = entry
    const ownEntries = (): Entry[] => [...this.#entries.values()].filter((each) => each.controller === controller)
    for (const { id } of ownEntries()) this.#queue.remove(id)
    this.settle()
    for (let [first] = ownEntries(); first; [first] = ownEntries())
      try {
        await this.#context.sleep(OFFER_SILENCE_MS)
        const reply = await this.#context.ask(controller, { type: 'offer', jobId: first.jobId })
        if (reply.type === 'given-up') this.#forget(first.id)
        for (const each of ownEntries()) if (this.#add(each.request) !== undefined) this.#forget(each.id)
        break
      } catch (thrown) {
        if (isStopping(thrown)) throw thrown
      }
    entry.isOffering = false
    this.settle()
  }

  /** Adds a request to the queue. Returns the reason if it is refused. */
  #add(request: UnitRequest): string | undefined {
    const added = this.#queue.add(request)
    if (!added.isAccepted) return added.reason
    if (added.displaced) this.#forget(added.displaced.unitId)
    return undefined
  }

  #isOffered(entry: Entry): boolean {
    return this.#offered.has(entry) && this.#entries.get(entry.id) === entry
  }

  #forget(id: string): void {
    const entry = this.#entries.get(id)
    if (!entry) return
    this.#entries.delete(id)
    this.#claims.abandoned(id)
    this.#queue.remove(id)
    entry.waker.wake()
  }

  /** Replans periodically, because holds expire, GPUs become idle and gangs become ready without any message. */
  #startPolling(): void {
    if (this.#isPolling) return
    this.#isPolling = true
    const looking = async (): Promise<void> => {
      while (this.#entries.size > 0) {
        await this.#context.sleep(QUEUE_LOOK_MS)
        const { nowMs } = this.#context.runtime
        for (const { id, untilMs } of this.#entries.values()) if (untilMs <= nowMs) this.#forget(id)
        this.#evictUnstartable()
        this.settle()
      }
      this.#isPolling = false
    }
    inBackground(this.#context, this.#context.runtime.self, looking())
  }

  /**
   * Evicts the jobs that can no longer start here. Each gets an offer, so that its controller tries a hold, learns the
   * reason from the refusal, and drops this node. A long queue is checked one part at a time, and in full once a job
   * is found, because most reasons apply to many.
   */
  #evictUnstartable(): void {
    const entries = [...this.#entries.values()]
    const isBlocked = ({ request, jobId }: Entry): boolean => this.#node.queueBlocker(request, jobId) !== undefined
    const partsCount = Math.ceil(entries.length / CHECKED_AT_ONCE)
    const part = this.#looksCount++ % partsCount
    if (!entries.some((entry, index) => index % partsCount === part && isBlocked(entry))) return
    const semaphore = new Semaphore(SENT_AWAY_AT_ONCE)
    for (const { id, jobId, controller } of entries.filter(isBlocked)) {
      this.#forget(id)
      const offering = semaphore.run(() => this.#context.ask(controller, { type: 'offer', jobId }))
      inBackground(this.#context, jobId, offering.catch(unlessStopping))
    }
  }

  /** Returns an entry's position. Estimates scan the whole queue, so a longer queue caches them for longer. */
  #placeOf(id: string): QueuePlace | undefined {
    const { nowMs } = this.#context.runtime
    if (!this.#estimates || nowMs - this.#estimates.madeMs >= Math.min(this.#queue.count, ESTIMATE_REUSED_MS_MAX)) {
      const estimates = this.#queue.estimate(this.#node.state(), this.#chanceOf)
      this.#estimates = { madeMs: nowMs, byId: new Map(estimates.map((estimate) => [estimate.unitId, estimate])) }
    }
    const estimate = this.#estimates.byId.get(id)
    if (!estimate) return undefined
    const { aheadCount, startMs, roomAtMs: availableAtMs, isGuess, likelyAtMs } = estimate
    const inMs = (atMs: number): number => Math.max(0, Math.ceil(atMs - nowMs))
    return {
      aheadCount,
      isGuess,
      ...(startMs !== undefined && { startInMs: inMs(startMs) }),
      ...(availableAtMs !== undefined && { roomInMs: inMs(availableAtMs) }),
      ...(likelyAtMs !== undefined && { likelyInMs: inMs(likelyAtMs) }),
    }
  }

  #requestOf(from: PeerId, { jobId, cores, memoryBytes, gpuChoice }: Wanted, claim: Claim): SponsoredRequest {
    const { owner, priority, limitMs, waitedMs, gangSinceMs } = claim
    return {
      unitId: idOf(from, jobId),
      owner,
      sponsor: this.#claims.sponsorOf(from),
      cores,
      memoryBytes,
      ...(gpuChoice && { gpuChoice }),
      priority,
      queuedAtMs: this.#context.runtime.nowMs - believedAgeMs(waitedMs),
      ...(limitMs !== undefined && { limitMs }),
      ...(gangSinceMs !== undefined && { gang: { jobId, sinceMs: gangSinceMs } }),
    }
  }
}

interface Wanted extends Demand {
  readonly jobId: JobId
}

/** The node state that the queue needs. */
export interface QueuedNode extends QueueNode {
  state(): NodeState
  /** Returns why this unit should not queue here, if it should not. */
  queueBlocker(request: UnitRequest, jobId: JobId): string | undefined
  /** Called when the waiting or running units may have changed. */
  onWaiting(): void
}

const SETTLED_AT_ONCE_MAX = 100
/** How long a withdrawn offer is still honoured. It covers a hold that was already on its way. */
const HONOURED_MS = 250
const SETTLE_MS = 50
const ESTIMATE_REUSED_MS_MAX = 1_000
const SENT_AWAY_AT_ONCE = 32
/** How many entries each look checks. More finds a single job that cannot start sooner, but costs idle CPU time. */
const CHECKED_AT_ONCE = 250

export interface PlannedPreemption extends Preemption {
  /** Must be called when units are about to be stopped for this job. */
  readonly onEvicting: () => void
  readonly jobId: JobId
  readonly controller: PeerId
}
