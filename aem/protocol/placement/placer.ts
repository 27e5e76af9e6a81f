import type { PeerId } from '../../../overlay/index.ts'
import type { Modification } from '../actions/index.ts'
import { LEASE_MS, NODES_MAX, unitIdOf, type UnitId } from '../base/index.ts'
import type { Decision, JobRecord } from '../log/index.ts'
import { isGoingOn, isGrowing, lackOf, type QueuePlace } from '../model/index.ts'
import { isStopping, surely, type JobWorld, type Tenure } from '../ports/index.ts'
import { NodeFinder, type PlacerPorts } from './node-finder.ts'
import { asksForLive, takesAnyNode, whereOf } from './node-query.ts'
import { decided, joined, moved, rejected, type Party } from './placement-events.ts'
import { QueuePlaces } from './remote-queues.ts'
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
  readonly #world: JobWorld
  readonly #ports: PlacerPorts
  readonly #tenure: Tenure
  readonly #finder: NodeFinder
  readonly #workers: WorkerClient
  readonly #queues: QueuePlaces
  /** Of jobs of one unit: the attempt that comes next at the earliest, the one that is being made, and the node that may have confirmed that already. */
  readonly #alone = new WeakMap<JobRecord, { next: number; readonly attempt: number; node: PeerId | undefined }>()

  constructor(world: JobWorld, ports: PlacerPorts, tenure: Tenure, { leaseMs = LEASE_MS } = {}) {
    this.#world = world
    this.#ports = ports
    this.#tenure = tenure
    this.#queues = new QueuePlaces(world)
    this.#finder = new NodeFinder(world, ports, tenure, this.#queues)
    this.#workers = new WorkerClient(world, tenure, this.#finder, leaseMs)
  }

  /** One attempt. Afterwards the job is placed or ended, or has more units, or the result says why it has to wait. */
  async attempt(job: JobRecord): Promise<string | undefined> {
    const offers = this.#queues.offersTo(job)
    if (offers.length === 0) {
      const shortage = this.#finder.knownShortage(job)
      if (shortage !== undefined || (await this.#placeAtVacancy(job))) return shortage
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
        ? this.#placeAlone(job, found)
        : this.#placeAt(job, found))
    if (before === 'placed' || job.view.placement !== 'placed') this.#queues.lose(job, offers)
    return reason
  }

  /** Where another of its kind has just found room, unless it was refused before; false where it has to search. */
  async #placeAtVacancy(job: JobRecord): Promise<boolean> {
    if (this.#alone.has(job) || !takesAnyNode(job.view)) return false
    return this.#finder.vacancies.fill(
      whereOf(job.view.description),
      async (node) => !this.#finder.isAvoided(job, node) && (await this.#placeAlone(job, [node])) === undefined,
    )
  }

  /**
   * At the first of these nodes that takes it. One may have confirmed this attempt already for a controller that was gone before it wrote that down: there the number is
   * used up, and the next attempt has another. So it is wherever a node was told to let go: that word may be late, and would end the same attempt made anew.
   */
  async #placeAlone(job: JobRecord, found: readonly PeerId[]): Promise<string | undefined> {
    const earliest = this.#alone.get(job)?.next ?? 0
    const party: Party = { attempt: Math.max(job.view.attempt + 1, earliest), first: 0 }
    const alone = { next: party.attempt, attempt: party.attempt, node: undefined as PeerId | undefined }
    this.#alone.set(job, alone)
    const refusals: string[] = []
    for (const node of found) {
      alone.node = node
      const room = this.#workers.roomOf(job, party)
      const { refusal, isLeased } = await this.#workers.confirm(job, party, { index: 0, node, peers: [node], room })
      if (refusal === undefined) {
        const confirmed = { units: [0], leased: new Set(isLeased ? [0] : []), leaseMs: this.#workers.leaseMsOf(job) }
        const { attempt } = party
        // A write that seems to fail may have landed, and would count after a restart: so the node is kept until that is sure.
        const isPlaced = await surely(this.#world, job.id, () =>
          job.append(
            (view) => (view.cancelling || view.held ? undefined : { type: 'matched', attempt, nodes: [node] }),
            (view) => decided(view, { ...confirmed, reason: undefined }),
          ),
        )
        alone.node = undefined
        alone.next = attempt + 1
        if (!isPlaced) this.#workers.letGo(job, party, [node], 'the job was cancelled, or is held')
        return undefined
      }
      alone.node = undefined
      if (refusal.isOver || !refusal.isAnswer) alone.next = party.attempt + 1
      if (refusal.isLasting) this.#finder.avoid(job, node)
      if (!refusal.isAnswer) this.#workers.letGo(job, party, [node], 'it did not say whether it takes the unit')
      refusals.push(`${node}: ${refusal.reason}`)
    }
    return `no room for a unit (${refusals.join('; ')})`
  }

  /** Whether a node may have confirmed a unit that its job's log does not know yet. */
  isConfirming(job: JobRecord, unitId: UnitId, node: PeerId): boolean {
    const alone = this.#alone.get(job)
    return alone?.node === node && unitIdOf(job.id, alone.attempt, 0) === unitId
  }

  async #placeAt(job: JobRecord, found: readonly PeerId[]): Promise<string | undefined> {
    const party: Party = { attempt: job.view.attempt + 1, first: 0 }
    const { nodes, missing, reason } = await this.#workers.holdAll(job, party, found)
    if (missing.length > 0) {
      this.#workers.letGo(job, party, nodes, ONLY_HELD)
      return reason
    }
    const isMatched = await this.#write(job, { party, nodes }, (view) =>
      view.cancelling || view.held ? undefined : { type: 'matched', attempt: party.attempt, nodes },
    )
    if (!isMatched) return undefined
    const confirmed = await this.#workers.confirmAll(job, party, nodes)
    await surely(this.#world, job.id, () => job.append((view) => decided(view, confirmed)))
    if (job.view.placement !== 'placed') this.#workers.letGo(job, party, nodes, job.view.reason)
    return undefined
  }

  /** Has more units join a job that runs: as many as there is room for. */
  async #addAt(job: JobRecord, found: readonly PeerId[]): Promise<string | undefined> {
    const party: Party = { attempt: job.view.attempt, first: lackOf(job.view).first }
    const held = await this.#workers.holdAll(job, party, found)
    // Indexes have no gaps, but where a node breaks its word.
    const [count = held.nodes.length] = held.missing.toSorted((one, other) => one - other)
    const nodes = held.nodes.slice(0, count)
    this.#workers.letGo(job, { ...party, first: party.first + count }, held.nodes.slice(count), ONLY_HELD)
    if (count === 0) return held.reason ?? `an attempt has at most ${NODES_MAX} units, with those that never began`
    const isJoining = await this.#write(job, { party, nodes }, (view) =>
      isGrowing(view) ? { type: 'joining', attempt: party.attempt, nodes } : undefined,
    )
    if (!isJoining) return undefined
    const confirmed = await this.#workers.confirmAll(job, party, nodes)
    await surely(this.#world, job.id, () => job.append((view) => joined(view, party, confirmed)))
    const isLeft = (index: number): boolean => job.view.units[party.first + index]!.isGivenBack === true
    for (const index of [...nodes.keys()].filter(isLeft))
      this.#workers.letGo(job, { ...party, first: party.first + index }, [nodes[index]!], 'it does not join the job')
    return undefined
  }

  /**
   * Gives a reservation another time, at the nodes that it has: all of them, or it stays as it is, and the result says why. They have both until that is
   * written down.
   */
  async move(job: JobRecord, modification: Modification): Promise<string | undefined> {
    const nodes = await this.#finder.reserved.stay(job, modification.reserved)
    if (!isFound(nodes)) return typeof nodes === 'string' ? nodes : nodes.refusal
    const party: Party = { attempt: job.view.attempt, first: job.view.units.length, modification }
    const refusals = await Promise.all(nodes.map((node, place) => this.#workers.hold(job, party, { node, place })))
    const refusal = refusals.find((one) => one !== undefined)
    if (refusal || nodes.length === 0 || party.first + nodes.length > NODES_MAX) {
      this.#workers.letGo(job, party, nodes, ONLY_HELD)
      return refusal?.reason ?? 'it has no nodes at the moment, or was modified too often'
    }
    const isJoining = await this.#write(job, { party, nodes }, (view) =>
      isGoingOn(view) && view.units.length === party.first
        ? { type: 'joining', attempt: party.attempt, nodes }
        : undefined,
    )
    if (!isJoining) return 'something else has changed at the same moment'
    const { reason } = await this.#workers.confirmAll(job, party, nodes)
    await surely(this.#world, job.id, () => job.append((view) => moved(view, party, reason)))
    if (job.view.reserved === modification.reserved) return undefined
    this.#workers.letGo(job, party, nodes, 'the reservation stays as it is')
    return reason ?? 'something else has changed at the same moment'
  }

  /** Writes down who is asked to confirm, or lets them go. */
  async #write(
    job: JobRecord,
    { party, nodes }: { readonly party: Party; readonly nodes: readonly PeerId[] },
    decision: Decision,
  ): Promise<boolean> {
    let isWritten = false
    try {
      isWritten = await job.append(decision)
    } finally {
      if (!isWritten) this.#workers.letGo(job, party, nodes, ONLY_HELD)
    }
    return isWritten
  }

  /** Whether nodes have said that they have room for it. */
  hasOffers(job: JobRecord): boolean {
    return this.#queues.offersTo(job).length > 0
  }

  /** A node has room for a job that waits there; false where it does not, or had better wait elsewhere. */
  offered(job: JobRecord, node: PeerId): boolean {
    if (this.#finder.isAvoided(job, node) && this.#queues.get(job).size > lackOf(job.view).countMin)
      this.#queues.lose(job, [node])
    return this.#queues.offered(job, node)
  }

  /** A node could make room for a job that waits there; whether it is to. */
  couldPreempt(job: JobRecord, node: PeerId): boolean {
    return !this.#finder.isAvoided(job, node) && this.#queues.couldPreempt(job, node)
  }

  /**
   * A node has come, gone, or restarted, and then has forgotten who waits there: of these jobs those that wait there come again, or have too few places
   * left and are to look for others.
   */
  async nodeChanged(node: PeerId, jobs: readonly JobRecord[]): Promise<void> {
    const isGone = !isHere(this.#ports.nodes.get(node)?.state)
    for (const job of jobs.filter((each) => this.#queues.get(each).has(node))) {
      if (isGone) this.#queues.lose(job, [node])
      const isForgotten = isGone || (await this.#queues.renew(job, node))
      if (!this.#queues.isStanding(job)) job.placing.poke()
      if (!isForgotten) return
    }
  }

  /**
   * Has it wait in the queues of busy nodes that match, and come there again after `restMs`. False where it has to look by itself: there are too few, or it asks for something that may be different a moment
   * later, which nobody looks at when its turn comes. Whoever has to do with reservations waits in no queue.
   */
  async queue(job: JobRecord, restMs: number): Promise<boolean> {
    const { description } = job.view
    if (this.#queues.isFresh(job)) return true
    if (description.reserve || description.reservation !== undefined) return false
    if (description.attached) {
      await this.#queues.join(job, [this.#tenure.home], restMs)
      return this.#queues.isStanding(job)
    }
    if (asksForLive(description)) return false
    try {
      const nodes = await this.#finder.findBusy(job, { wasTried: this.#alone.has(job) })
      if (nodes.length < lackOf(job.view).countMin) return false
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
    return this.#queues.isStanding(job)
  }

  /** Its places in the queues in which it waits, as they are at this moment. */
  async places(job: JobRecord): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    return this.#queues.look(job)
  }

  isQueued(job: JobRecord): boolean {
    return this.#queues.isStanding(job)
  }

  /** It waits no longer: it has nodes, or is to have none. */
  leaveQueues(job: JobRecord): void {
    this.#queues.leave(job)
  }

  /** How long a job rests before it looks again, where that has to do with reservations. */
  restMs(job: JobRecord): number | undefined {
    return this.#finder.reserved.restMs(job)
  }
}

function isHere(state: string | undefined): boolean {
  return state === 'alive' || state === 'suspect'
}
