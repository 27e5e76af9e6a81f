import type { PeerId } from '../../../overlay/index.ts'
import type { Modification } from '../actions/index.ts'
import { LEASE_MS, NODES_MAX, unitIdOf, type UnitId } from '../base/index.ts'
import type { Decision, ControlledJob } from '../log/index.ts'
import { isActive, isGrowing, shortfallOf, type QueuePlace } from '../model/index.ts'
import { isStopping, retryForever, type JobContext, type Leadership } from '../ports/index.ts'
import { NodeFinder, type PlacerPorts } from './node-finder.ts'
import { asksForLive, takesAnyNode, whereOf } from './node-query.ts'
import { decided, joined, moved, rejected, type PlacementGroup } from './placement-events.ts'
import { RemoteQueues } from './remote-queues.ts'
import { isFound } from './reserved-nodes.ts'
import { ONLY_HELD, WorkerClient } from './worker-client.ts'

/**
 * Puts a job on nodes, whole or not at all.
 *
 * Two-phase commit (Gray, "Notes on Data Base Operating Systems", 1978), with a cheap round before it. First every chosen node is asked to
 * *hold* room: in memory, for a time, refused at once where there is none. Nobody ever waits while holding, and who fails lets go and
 * waits without holding anything (`queue-places.ts`), so competing gangs cannot deadlock. Only with every hold in hand is the attempt written down
 * (`matched`) and every node asked to *confirm*, which binds it. All confirmed: `placed` is written, and from then on the job starts,
 * whoever crashes. One not: `queued` is written, and then everybody is told to let go. A node that confirmed and hears nothing asks, and
 * the controller's log has the answer.
 *
 * Units that join a job that runs come in the same steps, `joining` and `joined`, but each for itself: who confirms starts.
 *
 * With one participant there is nothing to agree on: a job of a single unit is held and confirmed by one request, and written down once.
 */
export class Placer {
  readonly #context: JobContext
  readonly #ports: PlacerPorts
  readonly #leadership: Leadership
  readonly #finder: NodeFinder
  readonly #workers: WorkerClient
  readonly #queues: RemoteQueues
  /** Of jobs of one unit: the attempt that comes next at the earliest, the one that is being made, and the node that may have confirmed that already. */
  readonly #singles = new WeakMap<ControlledJob, { next: number; readonly attempt: number; node: PeerId | undefined }>()

  constructor(context: JobContext, ports: PlacerPorts, leadership: Leadership, { leaseMs = LEASE_MS } = {}) {
    this.#context = context
    this.#ports = ports
    this.#leadership = leadership
    this.#queues = new RemoteQueues(context)
    this.#finder = new NodeFinder(context, ports, leadership, this.#queues)
    this.#workers = new WorkerClient(context, leadership, this.#finder, leaseMs)
  }

  /** One attempt. Afterwards the job is placed or ended, or has more units, or the result says why it has to wait. */
  async attempt(job: ControlledJob): Promise<string | undefined> {
    const offers = this.#queues.offersTo(job)
    if (offers.length === 0) {
      const shortage = this.#finder.knownShortage(job)
      if (shortage !== undefined || (await this.#placeFromCache(job))) return shortage
    }
    const found = offers.length > 0 ? offers : await this.#finder.findFor(job)
    if (typeof found === 'string') return found
    if (!isFound(found)) {
      await job.append((view) => rejected(view, found.refusal))
      return found.refusal
    }
    const { placement: before, units, reserved } = job.view
    const reason = await (before === 'placed'
      ? this.#addAt(job, found)
      : units.length === 1 && !reserved
        ? this.#placeSingle(job, found)
        : this.#placeAt(job, found))
    if (before === 'placed' || job.view.placement !== 'placed') this.#queues.lose(job, offers)
    return reason
  }

  /** Where another of its kind has just found room, unless it was refused before; false where it has to search. */
  async #placeFromCache(job: ControlledJob): Promise<boolean> {
    if (this.#singles.has(job) || !takesAnyNode(job.view)) return false
    return this.#finder.candidates.fill(
      whereOf(job.view.description),
      async (node) => !this.#finder.isAvoided(job, node) && (await this.#placeSingle(job, [node])) === undefined,
    )
  }

  /**
   * At the first of these nodes that takes it. One may have confirmed this attempt already for a controller that was gone before it wrote that down: there the number is
   * used up, and the next attempt has another. So it is wherever a node was told to let go: that word may be late, and would end the same attempt made anew.
   */
  async #placeSingle(job: ControlledJob, found: readonly PeerId[]): Promise<string | undefined> {
    const earliest = this.#singles.get(job)?.next ?? 0
    const group: PlacementGroup = { attempt: Math.max(job.view.attempt + 1, earliest), first: 0 }
    const single = { next: group.attempt, attempt: group.attempt, node: undefined as PeerId | undefined }
    this.#singles.set(job, single)
    const refusals: string[] = []
    for (const node of found) {
      single.node = node
      const hold = this.#workers.holdRequestOf(job, group)
      const { refusal, isLeased } = await this.#workers.confirm(job, group, {
        index: 0,
        node,
        peers: [node],
        room: hold,
      })
      if (refusal === undefined) {
        const confirmed = { units: [0], leased: new Set(isLeased ? [0] : []), leaseMs: this.#workers.leaseMsOf(job) }
        const { attempt } = group
        // A write that seems to fail may have landed, and would count after a restart: so the node is kept until that is sure.
        const isPlaced = await retryForever(this.#context, job.id, () =>
          job.append(
            (view) => (view.cancelling || view.held ? undefined : { type: 'matched', attempt, nodes: [node] }),
            (view) => decided(view, { ...confirmed, reason: undefined }),
          ),
        )
        single.node = undefined
        single.next = attempt + 1
        if (!isPlaced) this.#workers.release(job, group, [node], 'the job was cancelled or held')
        return undefined
      }
      single.node = undefined
      if (refusal.isOver || !refusal.isAnswer) single.next = group.attempt + 1
      if (refusal.isPermanent) this.#finder.avoid(job, node)
      if (!refusal.isAnswer) this.#workers.release(job, group, [node], 'the node did not confirm the unit')
      refusals.push(`${this.#context.nameOf(node)}: ${refusal.reason}`)
    }
    return `no capacity for a unit (${refusals.join('; ')})`
  }

  /** Whether a node may have confirmed a unit that its job's log does not know yet. */
  isConfirming(job: ControlledJob, unitId: UnitId, node: PeerId): boolean {
    const single = this.#singles.get(job)
    return single?.node === node && unitIdOf(job.id, single.attempt, 0) === unitId
  }

  async #placeAt(job: ControlledJob, found: readonly PeerId[]): Promise<string | undefined> {
    const group: PlacementGroup = { attempt: job.view.attempt + 1, first: 0 }
    const { nodes, missing, reason } = await this.#workers.holdAll(job, group, found)
    if (missing.length > 0) {
      this.#workers.release(job, group, nodes, ONLY_HELD)
      return reason
    }
    const isMatched = await this.#write(job, { group, nodes }, (view) =>
      view.cancelling || view.held ? undefined : { type: 'matched', attempt: group.attempt, nodes },
    )
    if (!isMatched) return undefined
    const confirmed = await this.#workers.confirmAll(job, group, nodes)
    await retryForever(this.#context, job.id, () => job.append((view) => decided(view, confirmed)))
    if (job.view.placement !== 'placed') this.#workers.release(job, group, nodes, job.view.reason)
    return undefined
  }

  /** Has more units join a job that runs: as many as there is room for. */
  async #addAt(job: ControlledJob, found: readonly PeerId[]): Promise<string | undefined> {
    const group: PlacementGroup = { attempt: job.view.attempt, first: shortfallOf(job.view).first }
    const held = await this.#workers.holdAll(job, group, found)
    // Indexes have no gaps, but where a node breaks its word.
    const [count = held.nodes.length] = held.missing.toSorted((one, other) => one - other)
    const nodes = held.nodes.slice(0, count)
    this.#workers.release(job, { ...group, first: group.first + count }, held.nodes.slice(count), ONLY_HELD)
    if (count === 0)
      return held.reason ?? `an attempt can have at most ${NODES_MAX} units, including those that never started`
    const isJoining = await this.#write(job, { group, nodes }, (view) =>
      isGrowing(view) ? { type: 'joining', attempt: group.attempt, nodes } : undefined,
    )
    if (!isJoining) return undefined
    const confirmed = await this.#workers.confirmAll(job, group, nodes)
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
   * Gives a reservation another time, at the nodes that it has: all of them, or it stays as it is, and the result says why. They have both until that is
   * written down.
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

  /** Writes down who is asked to confirm, or lets them go. */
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

  /** Whether nodes have said that they have room for it. */
  hasOffers(job: ControlledJob): boolean {
    return this.#queues.offersTo(job).length > 0
  }

  /** A node has room for a job that waits there; false where it does not, or had better wait elsewhere. */
  offered(job: ControlledJob, node: PeerId): boolean {
    if (this.#finder.isAvoided(job, node) && this.#queues.get(job).size > shortfallOf(job.view).countMin)
      this.#queues.lose(job, [node])
    return this.#queues.offered(job, node)
  }

  /** A node could make room for a job that waits there; whether it is to. */
  couldPreempt(job: ControlledJob, node: PeerId): boolean {
    return !this.#finder.isAvoided(job, node) && this.#queues.couldPreempt(job, node)
  }

  /**
   * A node has come, gone, or restarted, and then has forgotten who waits there: of these jobs those that wait there come again, or have too few places
   * left and are to look for others.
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
   * Has it wait in the queues of busy nodes that match, and come there again after `restMs`. False where it has to look by itself: there are too few, or it asks for something that may be different a moment
   * later, which nobody looks at when its turn comes. Whoever has to do with reservations waits in no queue.
   */
  async queue(job: ControlledJob, restMs: number): Promise<boolean> {
    const { description } = job.view
    if (this.#queues.isFresh(job)) return true
    if (description.reserve || description.reservation !== undefined) return false
    if (description.attached) {
      await this.#queues.join(job, [this.#leadership.origin], restMs)
      return this.#queues.isQueued(job)
    }
    if (asksForLive(description)) return false
    try {
      const nodes = await this.#finder.findBusy(job, { wasTried: this.#singles.has(job) })
      if (nodes.length < shortfallOf(job.view).countMin) return false
      // Whichever of its nodes have room first are taken: so it stands at none that would not do.
      if (description.arrangement)
        this.#queues.lose(
          job,
          [...this.#queues.get(job).keys()].filter((node) => !nodes.includes(node)),
        )
      await this.#queues.join(job, nodes, restMs)
      void this.#finder.inputs.bring(job, [...this.#queues.get(job).keys()])
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
    }
    return this.#queues.isQueued(job)
  }

  /** Its places in the queues in which it waits, as they are at this moment. */
  async places(job: ControlledJob): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    return this.#queues.look(job)
  }

  isQueued(job: ControlledJob): boolean {
    return this.#queues.isQueued(job)
  }

  /** It waits no longer: it has nodes, or is to have none. */
  leaveQueues(job: ControlledJob): void {
    this.#queues.leave(job)
  }

  /** How long a job rests before it looks again, where that has to do with reservations. */
  restMs(job: ControlledJob): number | undefined {
    return this.#finder.reserved.restMs(job)
  }
}

function isHere(state: string | undefined): boolean {
  return state === 'alive' || state === 'suspect'
}
