import type { PeerId } from '../../../overlay/index.ts'
import type { Modification } from '../actions/index.ts'
import { LEASE_MS, NODES_MAX, unitIdOf, type UnitId } from '../base/index.ts'
import type { Decision, ControlledJob } from '../log/index.ts'
import { isActive, isGrowing, shortfallOf, vacanciesOf, type QueuePlace, type JobView } from '../model/index.ts'
import { isStopping, retryForever, type JobContext, type Leadership } from '../ports/index.ts'
import { QuotaGate } from '../quota/index.ts'
import { NodeFinder, type PlacerPorts } from './node-finder.ts'
import { asksForLive, takesAnyNode } from './node-query.ts'
import { decided, joined, moved, rejected, leasesOf, type PlacementGroup } from './placement-events.ts'
import { RemoteQueues } from './remote-queues.ts'
import { isFound } from './reserved-nodes.ts'
import { ONLY_HELD, WorkerClient } from './worker-client.ts'
import { type JobDescription } from '../jobspec/index.ts'
import { conditionsOf, wantedOf, type Outlook } from '../why/index.ts'

/**
 * Places a job on nodes atomically, using two-phase commit (Gray, "Notes on Data Base Operating Systems", 1978) with a
 * cheap round in front.
 *
 * 1. Each chosen node is asked to *hold* resources, in memory and with a timeout. A busy node refuses at once. A job
 *    that cannot get all holds releases them before it waits (`remote-queues.ts`), so competing gangs cannot deadlock.
 * 2. The attempt is logged as `matched`, and each node is asked to *confirm*, which is binding.
 * 3. If all confirm, `placed` is logged, and the job starts despite any later crash. Otherwise `queued` is logged and
 *    the nodes are released. A confirmed node that hears nothing asks the controller for the decision.
 *
 * Units added to a running job go through `joining` and `joined`, but each succeeds or fails alone. A single-unit job
 * needs no agreement, so it takes one request and one log write.
 */
export class Placer {
  readonly #context: JobContext
  readonly #ports: PlacerPorts
  readonly #leadership: Leadership
  readonly #finder: NodeFinder
  readonly #workers: WorkerClient
  readonly #queues: RemoteQueues
  readonly quota: QuotaGate | undefined
  /**
   * For each single-unit job: the lowest unused attempt number, the current unit, and the node that may have
   * confirmed it.
   */
  readonly #singles = new WeakMap<ControlledJob, { next: number; readonly unitId: UnitId; node: PeerId | undefined }>()

  constructor(
    context: JobContext,
    ports: PlacerPorts,
    leadership: Leadership,
    { leaseMs = LEASE_MS, looksAhead = true } = {},
  ) {
    this.#context = context
    this.#ports = ports
    this.#leadership = leadership
    this.#queues = new RemoteQueues(context)
    this.#finder = new NodeFinder(context, ports, leadership, this.#queues, { looksAhead })
    this.quota = ports.quotas && new QuotaGate(context, ports.quotas, (job) => this.#finder.reserved.ownerOf(job))
    this.#workers = new WorkerClient(context, leadership, this.#finder, {
      leaseMs,
      quota: this.quota,
      keys: ports.keys,
    })
  }

  /** Makes one attempt to place or grow a job. Returns the reason if the job must wait. */
  attempt(job: ControlledJob): Promise<string | undefined> {
    const { links } = this.#finder
    // Searches filter their candidates only once some have been unable to connect.
    return links.appliesTo(job) && !links.wasCut(job)
      ? this.#attempt(job).then((reason) => (links.wasCut(job) ? this.#attempt(job) : reason))
      : this.#attempt(job)
  }

  async #attempt(job: ControlledJob): Promise<string | undefined> {
    const denial = this.#ports.policy && (await this.#applyPolicy(job))
    if (denial !== undefined) return denial
    const offers = this.#queues.offersTo(job)
    if (offers.length === 0) {
      const shortage = this.#finder.knownShortage(job)
      if (shortage !== undefined || (await this.#placeFromCache(job))) return shortage
    }
    const found = offers.length > 0 ? offers : await this.#finder.findFor(job)
    if (typeof found === 'string') return this.#workers.missingKeyOf(job) ?? found
    if (!isFound(found)) {
      await job.append((view) => rejected(view, found.refusal))
      return found.refusal
    }
    const { placement: before, units, reserved } = job.view
    if (offers.length > 0) this.#queues.standDown(job)
    if (before !== 'placed' && (units.length > 1 || reserved)) return this.#placeAt(job, found)
    const reason = await (before === 'placed' && !job.view.description.service
      ? this.#addAt(job, found)
      : this.#placeSingle(job, found))
    if (before === 'placed' || job.view.placement !== 'placed') this.#queues.lose(job, offers)
    return reason
  }

  /** Leaves the queues of nodes that policies no longer allow. Returns the reason if they allow no node at all. */
  async #applyPolicy(job: ControlledJob): Promise<string | undefined> {
    const policy = this.#finder.policyOf(job)
    const queuedAt = [...this.#queues.get(job).keys()].map((id) => ({ id }))
    // The other queues are checked when they make an offer, so that a slow node does not delay this one.
    const offers = this.#queues.offersTo(job)
    const asked = offers.length > 0 ? queuedAt.filter(({ id }) => offers.includes(id)) : queuedAt
    if (asked.length > 0) this.#queues.withdraw(job, [...(await policy.denialsOn(asked)).keys()])
    return policy.denial
  }

  /** Tries a cached candidate for a job that has not been tried before. Returns false if a search is needed. */
  async #placeFromCache(job: ControlledJob): Promise<boolean> {
    if (this.#singles.has(job) || !takesAnyNode(job.view)) return false
    return this.#finder.candidates.fill(
      this.#finder.cacheKey(job),
      async (node) =>
        !this.#finder.isAvoided(job, node) &&
        this.#finder.policyOf(job).denialOn({ id: node }) === undefined &&
        (await this.#placeSingle(job, [node])) === undefined,
    )
  }

  /**
   * Places a single-unit job, or one copy of a service, on the first node that accepts it.
   *
   * Two cases use up the attempt number. A node may already
   * have confirmed it for a controller that crashed before logging that. Or a node was sent a stop, which could arrive
   * late and hit a repeat of the same attempt.
   */
  async #placeSingle(job: ControlledJob, found: readonly PeerId[]): Promise<string | undefined> {
    const earliest = this.#singles.get(job)?.next ?? 0
    const { first: index } = shortfallOf(job.view)
    const group: PlacementGroup = { attempt: Math.max(job.view.attempt + 1, earliest), first: index }
    const single = {
      next: group.attempt,
      unitId: unitIdOf(job.id, group.attempt, index),
      node: undefined as PeerId | undefined,
    }
    this.#singles.set(job, single)
    const refusals: string[] = []
    for (const node of found) {
      single.node = node
      const hold = this.#workers.holdRequestOf(job, group)
      const { refusal, isLeased, promised } = await this.#workers.confirm(job, group, {
        index,
        node,
        peers: job.view.units.map((unit) => unit.node ?? node).toSpliced(index, 1, node),
        room: hold,
        hasNoOtherNode: this.#finder.hasNoOtherNode(job, [node]),
      })
      if (refusal === undefined) {
        // The hold has replaced the job's entry in that node's queue.
        this.#queues.lose(job, [node])
        const confirmed = {
          units: [index],
          terms: [promised],
          reason: undefined,
          leased: new Set(isLeased ? [index] : []),
          leaseMs: this.#workers.leaseMsOf(job),
        }
        const { attempt } = group
        const isVacant = (view: JobView): boolean => vacanciesOf(view).some((slot) => slot.index === index)
        const decisions: Decision[] =
          job.view.placement === 'placed'
            ? [
                (view) => (isVacant(view) ? { type: 'joining', attempt, nodes: [node], slot: index } : undefined),
                (view) =>
                  view.attempt === attempt
                    ? { type: 'joined', attempt, units: [index], ...leasesOf(confirmed) }
                    : undefined,
              ]
            : [
                (view) => (view.cancelling || view.held ? undefined : { type: 'matched', attempt, nodes: [node] }),
                (view) => decided(view, confirmed),
              ]
        // A write that seems to fail may have succeeded and would count after a restart, so keep the node and retry.
        const isPlaced = await retryForever(this.#context, job.id, () => job.append(...decisions))
        single.node = undefined
        single.next = attempt + 1
        if (!isPlaced) this.#workers.release(job, group, [node], 'the job was cancelled or held')
        return undefined
      }
      single.node = undefined
      if (refusal.isOver || !refusal.isAnswer) single.next = group.attempt + 1
      if (refusal.isPermanent) this.#finder.avoid(job, node, refusal)
      if (!refusal.isAnswer) this.#workers.release(job, group, [node], 'the node did not confirm the unit')
      refusals.push(`${this.#context.nameOf(node)}: ${refusal.reason}`)
    }
    return this.#workers.missingKeyOf(job) ?? `no capacity for a unit (${refusals.join('; ')})`
  }

  /** Returns whether a node may have confirmed a unit that is not in the job log yet. */
  isConfirming(job: ControlledJob, unitId: UnitId, node: PeerId): boolean {
    const single = this.#singles.get(job)
    return single?.node === node && single.unitId === unitId
  }

  async #placeAt(job: ControlledJob, found: readonly PeerId[]): Promise<string | undefined> {
    const group: PlacementGroup = { attempt: job.view.attempt + 1, first: 0 }
    const { nodes, missing, reason } = await this.#workers.holdAll(job, group, found)
    if (missing.length > 0) {
      const held = nodes.filter((_, place) => !missing.includes(place))
      await this.#queues.rejoin(job, found, held)
      this.#workers.release(job, group, nodes, ONLY_HELD)
      return reason
    }
    const hosts = this.#finder.links.appliesTo(job) ? await this.#finder.links.hostsOf(job, nodes) : undefined
    if (typeof hosts === 'string') {
      this.#queues.leave(job)
      this.#workers.release(job, group, nodes, ONLY_HELD)
      return hosts
    }
    // Other nodes may be keeping resources for the gang, so do not make them wait for the commit.
    this.#queues.lose(job, nodes)
    this.#queues.leave(job)
    const isMatched = await this.#write(job, { group, nodes }, (view) =>
      view.cancelling || view.held ? undefined : { type: 'matched', attempt: group.attempt, nodes },
    )
    if (!isMatched) return undefined
    const confirmed = await this.#workers.confirmAll(job, group, nodes, hosts)
    await retryForever(this.#context, job.id, () => job.append((view) => decided(view, confirmed)))
    if (job.view.placement !== 'placed') this.#workers.release(job, group, nodes, job.view.reason)
    return undefined
  }

  /** Adds as many of a running job's pending units as the nodes can take. */
  async #addAt(job: ControlledJob, found: readonly PeerId[]): Promise<string | undefined> {
    const group: PlacementGroup = { attempt: job.view.attempt, first: shortfallOf(job.view).first }
    const held = await this.#workers.holdAll(job, group, found)
    // Use only the holds before the first gap, so that unit indexes stay contiguous.
    const [count = held.nodes.length] = held.missing.toSorted((one, other) => one - other)
    const nodes = held.nodes.slice(0, count)
    this.#workers.release(job, { ...group, first: group.first + count }, held.nodes.slice(count), ONLY_HELD)
    if (count === 0)
      return held.reason ?? `an attempt can have at most ${NODES_MAX} units, including those that never started`
    const hosts = this.#finder.links.appliesTo(job) ? await this.#finder.links.hostsOf(job, nodes) : undefined
    if (typeof hosts === 'string') {
      this.#workers.release(job, group, nodes, ONLY_HELD)
      return hosts
    }
    const isJoining = await this.#write(job, { group, nodes }, (view) =>
      isGrowing(view) ? { type: 'joining', attempt: group.attempt, nodes } : undefined,
    )
    if (!isJoining) return undefined
    const confirmed = await this.#workers.confirmAll(job, group, nodes, hosts)
    await retryForever(this.#context, job.id, () => job.append((view) => joined(view, group, confirmed)))
    const isLeft = (index: number): boolean => job.view.units[group.first + index]!.isGivenBack === true
    for (const index of [...nodes.keys()].filter(isLeft))
      this.#workers.release(
        job,
        { ...group, first: group.first + index },
        [nodes[index]!],
        'the unit was not added to the job',
      )
    return undefined
  }

  /**
   * Moves a reservation to a new period on all of its nodes, or returns why it is unchanged. The nodes keep both
   * periods until the move is logged.
   */
  async move(job: ControlledJob, modification: Modification): Promise<string | undefined> {
    const nodes = await this.#finder.reserved.stay(job, modification.reserved)
    if (!isFound(nodes)) return typeof nodes === 'string' ? nodes : nodes.refusal
    const group: PlacementGroup = { attempt: job.view.attempt, first: job.view.units.length, modification }
    const refusals = await Promise.all(nodes.map((node, place) => this.#workers.hold(job, group, { node, place })))
    const refusal = refusals.find((one) => one !== undefined)
    if (refusal || nodes.length === 0 || group.first + nodes.length > NODES_MAX) {
      this.#workers.release(job, group, nodes, ONLY_HELD)
      return refusal?.reason ?? 'the reservation has no nodes at the moment, or was modified too often'
    }
    const isJoining = await this.#write(job, { group, nodes }, (view) =>
      isActive(view) && view.units.length === group.first
        ? { type: 'joining', attempt: group.attempt, nodes }
        : undefined,
    )
    if (!isJoining) return 'the reservation changed concurrently; try again'
    const { reason } = await this.#workers.confirmAll(job, group, nodes)
    await retryForever(this.#context, job.id, () => job.append((view) => moved(view, group, reason)))
    if (job.view.reserved === modification.reserved) return undefined
    this.#workers.release(job, group, nodes, 'the reservation was not modified')
    return reason ?? 'the reservation changed concurrently; try again'
  }

  /** Logs which nodes will be asked to confirm. Releases their holds if nothing was logged. */
  async #write(
    job: ControlledJob,
    { group, nodes }: { readonly group: PlacementGroup; readonly nodes: readonly PeerId[] },
    decision: Decision,
  ): Promise<boolean> {
    let isWritten = false
    try {
      isWritten = await job.append(decision)
    } finally {
      if (!isWritten) this.#workers.release(job, group, nodes, ONLY_HELD)
    }
    return isWritten
  }

  /** Returns whether `count` nodes that a job does not use could each take one of its units. */
  hasOtherNode(job: ControlledJob, options: { readonly mayBeBusy: boolean; readonly count: number }): Promise<boolean> {
    return this.#finder.hasOtherNode(job, options)
  }

  /** Keeps a job away from a node for a while. */
  avoid(job: ControlledJob, node: PeerId): void {
    this.#finder.avoid(job, node, {})
  }

  /** Returns whether enough nodes have offered resources to the job. */
  hasOffers(job: ControlledJob): boolean {
    return this.#queues.offersTo(job).length > 0
  }

  /** Records a node's offer. Returns false if the job is not queued there or should avoid that node. */
  offered(job: ControlledJob, node: PeerId, isInTurn: boolean): boolean {
    if (this.#finder.isAvoided(job, node) && this.#queues.get(job).size > shortfallOf(job.view).countMin)
      this.#queues.lose(job, [node])
    return this.#queues.offered(job, node, isInTurn)
  }

  offerWithdrawn(job: ControlledJob, node: PeerId): void {
    this.#queues.offerWithdrawn(job, node)
  }

  /** Records a node's offer to preempt, and returns whether it should go ahead. */
  couldPreempt(job: ControlledJob, node: PeerId): boolean {
    if (typeof this.#finder.policyOf(job).denialOn({ id: node }) === 'string') {
      this.#queues.withdraw(job, [node])
      job.placing.wake()
    }
    return !this.#finder.isAvoided(job, node) && this.#queues.couldPreempt(job, node)
  }

  /**
   * Refreshes the queue entries at a node that has joined, failed or restarted, since a restart empties its queue.
   * Wakes the jobs that are left in too few queues.
   */
  async nodeChanged(node: PeerId, jobs: readonly ControlledJob[]): Promise<void> {
    const isGone = !isHere(this.#ports.nodes.get(node)?.state)
    for (const job of jobs.filter((each) => this.#queues.get(each).has(node))) {
      if (isGone) this.#queues.lose(job, [node])
      const isForgotten = isGone || (await this.#queues.renew(job, node))
      if (!this.#queues.isQueued(job)) job.placing.wake()
      if (!isForgotten) return
    }
  }

  /**
   * Adds a job to the queues of matching busy nodes, to be refreshed after `restMs`. Returns false if the job must poll
   * instead: there are too few nodes, it involves a reservation, or it depends on dynamic attributes, which a queue
   * does not check.
   */
  async queue(job: ControlledJob, restMs: number): Promise<boolean> {
    const { description } = job.view
    // A free node would make an offer at once, and then refuse again.
    if (this.quota?.wasRefused(job) || this.#workers.missingKeyOf(job) !== undefined) return false
    if (this.#queues.isFresh(job)) return true
    const policy = this.#finder.policyOf(job)
    if (policy.denial !== undefined) return false
    if (description.reserve || description.reservation !== undefined) return false
    if (description.attached) {
      if (policy.denialOn({ id: this.#leadership.origin }) !== undefined) return false
      await this.#queues.join(job, [this.#leadership.origin], restMs)
      return this.#queues.isQueued(job)
    }
    if (asksForLive(description)) return false
    try {
      const nodes = await this.#finder.findBusy(job, { wasTried: this.#singles.has(job) })
      if (nodes.length < shortfallOf(job.view).countMin) return false
      // An update has overtaken the search.
      if (job.view.description !== description) return false
      // The job takes whichever nodes offer first, so it must leave those that would break its arrangement or its links.
      if (description.arrangement || this.#finder.links.wasCut(job))
        this.#queues.lose(
          job,
          [...this.#queues.get(job).keys()].filter((node) => !nodes.includes(node)),
        )
      await this.#queues.join(job, nodes, restMs)
      void this.#finder.inputs.bring(job, this.#queues.regularNodes(job))
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
    }
    return this.#queues.isQueued(job)
  }

  /** Gives an updated job's queue entries its new terms. It leaves the nodes that are not known to suit it still. */
  revise(job: ControlledJob, before: JobDescription): Promise<void> {
    const { description } = job.view
    const conditions = description.where === before.where ? [] : conditionsOf({ ...wantedOf(description), needs: [] })
    return this.#queues.revise(job, (node) => {
      const attributes = this.#ports.nodes.get(node)?.attributes
      return conditions.every(
        (condition) => attributes && !condition.isLive && condition.holds(attributes, this.#context.runtime),
      )
    })
  }

  /** Returns what is known about when a job's nodes will be available. */
  outlookOf(job: ControlledJob): Pick<Outlook, 'queues' | 'reservedInMs'> {
    const queues = [...this.#queues.get(job)].flatMap(([node, { report }]) => (report ? { node, ...report } : []))
    return { queues, reservedInMs: this.#finder.reserved.beginsInMs(job) }
  }

  /** Fetches the job's current position from each queue that it waits in. */
  async places(job: ControlledJob): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    return this.#queues.look(job)
  }

  isQueued(job: ControlledJob): boolean {
    return this.#queues.isQueued(job)
  }

  /** Sets the function that is called when a job may no longer be queued. */
  watchQueues(onLoss: (job: ControlledJob) => void): void {
    this.#queues.onLoss = onLoss
  }

  /** Removes a job from all node queues. */
  leaveQueues(job: ControlledJob): void {
    this.#queues.leave(job)
  }

  /** Returns the retry delay for a job that involves a reservation, if one applies. */
  restMs(job: ControlledJob): number | undefined {
    return this.#finder.reserved.restMs(job)
  }
}

function isHere(state: string | undefined): boolean {
  return state === 'alive' || state === 'suspect'
}
