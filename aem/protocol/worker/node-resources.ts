import { RoostError, grantsAccess, type PeerId } from '../../../overlay/index.ts'
import { parseUnitId, shorten, type JobId, type UnitId } from '../base/index.ts'
import { RESERVED_COUNT_MAX, type Present, type Reserved } from '../reservations/index.ts'
import {
  HOLD_MS_MAX,
  allocatedTo,
  type Claim,
  type JobReply,
  type UnitOrder,
  placeQuery,
  type QueuePlace,
} from '../model/index.ts'
import { pauseFor, type WorkerPorts, type JobContext, type MachineLedger } from '../ports/index.ts'
import {
  fits,
  assignGpus,
  leastOf,
  narrowGpus,
  resourcesOf,
  type NodeState,
  type Demand,
  type Resources,
  minus,
  narrowGpusFrom,
  openFrom,
  type Closure,
} from '../scheduling/index.ts'
import { allocationOf, REPORTED_ALLOCATIONS_MAX, reportedGpu, type CapacityReport } from '../why/index.ts'
import { Allocations } from './allocations.ts'
import { IdleClaims } from './idle-claims.ts'
import { Maintenance } from './maintenance.ts'
import { NodeInventory } from './node-inventory.ts'
import { NodeQueue } from './node-queue.ts'
import { Preemptor } from './preemptor.ts'
import { RecentUsage, type PastUse } from './recent-usage.ts'
import { refused, type RequestOf } from './replies.ts'
import { reservedBy, ReservedUnits, type ReservedUnitsNode } from './reserved-units.ts'
import { startOf, steadyMs, type UnitRecord } from './unit-record.ts'
import { hasSameTerms } from './queue-entry.ts'
import { OtherGrids } from './other-grids.ts'

/** The operations on units that resource management needs. */
interface UnitControl extends Pick<ReservedUnitsNode, 'ask' | 'end' | 'exited'> {
  readonly controllerOf: (origin: PeerId) => PeerId
}

/**
 * Decides which units get this node's cores, memory and GPUs. It combines current allocations, reservations,
 * maintenance windows, the local queue and preemption.
 */
export class NodeResources {
  readonly #context: JobContext
  readonly #ports: WorkerPorts
  readonly #units: ReadonlyMap<UnitId, UnitRecord>
  readonly inventory: NodeInventory
  readonly #allocations: Allocations
  readonly maintenance: Maintenance
  /** The advance reservations. */
  readonly reserved: ReservedUnits
  readonly #queue: NodeQueue
  readonly claims: IdleClaims
  /** Present only if the node's owner has enabled preemption. */
  readonly #preemptor: Preemptor | undefined
  /** Present only if the machine lends to other grids too. */
  #otherGrids: OtherGrids | undefined
  #usage: RecentUsage
  #isDraining = false

  constructor(context: JobContext, ports: WorkerPorts, units: ReadonlyMap<UnitId, UnitRecord>, control: UnitControl) {
    this.#context = context
    this.#ports = ports
    this.#units = units
    const { controllerOf, ask, end, exited } = control
    this.inventory = new NodeInventory(ports)
    this.#allocations = new Allocations(this.inventory.usable, () => this.#otherGrids?.used)
    this.maintenance = new Maintenance(context.runtime, ports.maintenance)
    this.reserved = new ReservedUnits(context, {
      capacity: this.inventory.total,
      usable: this.inventory.usable,
      present: () => this.#present(),
      closures: () => this.maintenance.closures,
      elsewhere: () => this.#otherGrids?.calendar,
      closedDuring: (span) => this.maintenance.closedDuring(span),
      lending: ports.lending,
      units: () => this.#units.values(),
      ask,
      end,
      exited,
    })
    this.#usage = new RecentUsage(context.runtime.nowMs)
    this.claims = new IdleClaims(context.runtime, ports.sponsorOf)
    this.#queue = new NodeQueue(
      context,
      {
        capacity: this.inventory.total,
        state: () => this.#nodeState(),
        factorOf: (owner, nowMs) => this.#usage.factorOf(owner, nowMs),
        queueBlocker: (request, jobId) =>
          this.#jobBlocker(jobId, request.owner) ??
          this.#lendingBlocker(request) ??
          this.maintenance.queueBlocker(request),
        demotions: () => this.claims.demotions(),
        onWaiting: () => {
          this.#preemptor?.look()
          this.#otherGrids?.publish()
        },
      },
      this.claims,
    )
    if (ports.preempts)
      this.#preemptor = new Preemptor(context, {
        present: () => this.#present(),
        unit: (unitId) => this.#units.get(unitId),
        plan: (preemptible) => this.#queue.preemptions(preemptible),
        controllerOf,
      })
  }

  /** Starts to share the machine with other grids. Call it after the allocations have been restored. */
  share(ledger: MachineLedger, onChange: () => void): void {
    const others = (this.#otherGrids = new OtherGrids(this.#context.runtime, ledger, {
      capacity: this.inventory.total,
      present: () => this.#present(),
      reservations: () => this.reserved.calendar.taken,
      firstWaiting: () => {
        const [{ nowMs }, closures, usable] = [
          this.#context.runtime,
          this.#closures(),
          resourcesOf(this.inventory.usable),
        ]
        return this.#queue.first((request) => fits(request, usable) && openFrom(request, nowMs, closures) === nowMs)
      },
    }))
    // Restored units are entered even if the lock is not available.
    if (others.claim(() => undefined) !== undefined) others.publish()
    ledger.watch((hasChanged) => {
      others.publish()
      if (!hasChanged) return
      this.#queue.settle()
      onChange()
    })
  }

  /** Makes a decision that takes resources, which no other grid can take meanwhile. Returns any refusal. */
  exclusively(decide: () => string | undefined): string | undefined {
    return this.#otherGrids ? this.#otherGrids.claim(decide) : decide()
  }

  /** Returns whether other grids have taken a restored unit's resources while this daemon was down. */
  isDisplaced({ id, order }: UnitRecord): boolean {
    const elsewhere = this.#otherGrids?.running ?? []
    if (elsewhere.length === 0 || order.reserved) return false
    const beside = [...elsewhere, ...this.#present().filter(({ unitId }) => unitId !== id)]
    return !fits(allocatedTo(order), beside.reduce<Resources>(minus, this.inventory.total))
  }

  /** The resources available to a new job: not allocated, reserved or offered. Zero while the node drains. */
  get free(): Resources {
    if (this.maintenance.isOn || this.#refusal) return { cores: 0, memoryBytes: 0 }
    const free = this.#queue.beside(this.#allocations.free(this.#context.runtime.nowMs))
    return leastOf(free, this.reserved.calendar.spareAt(this.#context.runtime.wallMs) ?? free)
  }

  /** The time until the next maintenance window. */
  get freeMs(): number {
    return this.maintenance.freeMs
  }

  /** The priority above which this node will preempt for a job. */
  get preemptsAbove(): number | undefined {
    return this.#preemptor?.lowestPriority
  }

  /** The node's capacity, allocations and reservations. */
  get capacityReport(): CapacityReport {
    const isAllocated = ({ hasEnded, order }: UnitRecord): boolean => !hasEnded && order.reserved === undefined
    const allocations = [...this.#units.values()].filter(isAllocated).slice(0, REPORTED_ALLOCATIONS_MAX)
    const reserved = this.reserved.calendar.list.slice(0, RESERVED_COUNT_MAX)
    const { next } = this.#queue
    const devices = this.inventory.devices.map(reportedGpu)
    return {
      capacity: resourcesOf(this.inventory.total),
      ...(devices.length > 0 && { devices }),
      ...(this.#ports.isCluster && { isCluster: true }),
      free: this.free,
      ...(next && { next }),
      ...(this.#otherGrids && { otherGrids: this.#otherGrids.report }),
      promises: allocations.map((unit) => allocationOf(unit.order, startOf(unit))),
      ...(reserved.length > 0 && {
        reserved: reserved.map(({ span, jobId: _jobId, allow: _allow, ...one }) => ({ ...one, ...span })),
      }),
    }
  }

  /** The starting and running units, excluding reservations. */
  get running(): readonly UnitRecord[] {
    return this.allocated().filter(({ status }) => status.phase === 'starting' || status.phase === 'running')
  }

  /** Refuses new holds and empties the queue before shutdown. Existing holds can still be confirmed. */
  drain(): void {
    this.#isDraining = true
    this.#queue.clear()
  }

  /** Takes a hold. Queued jobs go before new ones, but a job in its own reservation bypasses the queue. */
  hold(from: PeerId, asked: RequestOf<'hold'>): JobReply {
    let isHeld = false
    const reason = this.exclusively(() => {
      const reply = this.#hold(from, asked)
      isHeld = reply.type === 'held'
      return reply.type === 'refused' ? reply.reason : undefined
    })
    if (reason === undefined) return { type: 'held' }
    // The hold could not be published.
    if (isHeld) this.release(asked.unitId)
    return refused(reason)
  }

  #hold(from: PeerId, asked: RequestOf<'hold'>): JobReply {
    const { unitId, holdMs, claim, reservation } = asked
    const need = this.inventory.demandOf(asked)
    if (this.#isDraining) return refused('the node is shutting down')
    const refusal = this.#refusal
    if (refusal) return refused(refusal)
    const { nowMs } = this.#context.runtime
    const untilMs = nowMs + Math.min(holdMs, HOLD_MS_MAX)
    const { jobId } = parseUnitId(unitId)!
    const unwelcome = this.#jobBlocker(jobId, claim?.owner)
    if (unwelcome !== undefined) return refused(unwelcome)
    const reply = (reason: string | undefined): JobReply => {
      if (reason !== undefined) return refused(reason)
      const granted = this.#otherGrids && this.#allocations.get(unitId, nowMs)
      if (granted) this.#otherGrids?.noteGrant(granted)
      this.claims.held(unitId, this.claims.sponsorOf(from), untilMs)
      this.#queue.settle()
      return { type: 'held' }
    }
    if (asked.reserved) {
      const reserved = { ...need, jobId, owner: claim?.owner ?? from, span: asked.reserved }
      return reply(this.reserved.calendar.hold(unitId, reserved, untilMs))
    }
    const held = this.#allocations.get(unitId, nowMs)
    if (held && !hasSameTerms({ ...held, ...this.claimOf(unitId) }, { ...need, ...claim }))
      return refused('the unit already has a hold with other terms')
    const admitted = held ? narrowGpus(need, held) : this.#admit(from, { ...need, jobId }, asked)
    if (typeof admitted === 'string') return refused(admitted)
    return reply(this.#allocations.hold(unitId, admitted, { nowMs, untilMs, claim, within: reservation }))
  }

  /** Returns what a new unit may hold without taking reserved GPUs or delaying the queue, or why it must wait. */
  #admit(
    from: PeerId,
    need: Demand & { readonly jobId: JobId },
    { unitId, claim, reservation }: RequestOf<'hold'>,
  ): Demand | string {
    const unit = { ...need, limitMs: claim?.limitMs }
    const closed = this.#startBlocker({ ...unit, reservation })
    if (closed !== undefined) return closed
    const { nowMs } = this.#context.runtime
    const turns = reservation === undefined ? this.#otherGrids?.turns : undefined
    if (turns && openFrom(unit, nowMs, turns) > nowMs) return 'a job of another grid goes first'
    const open = narrowGpusFrom(this.reserved.calendar.narrowGpus(unit, reservation), nowMs, turns)
    const isQueueAsked = reservation === undefined && fits(open, this.#allocations.free(nowMs))
    return isQueueAsked ? this.#queue.admit(from, open, unitId, claim) : open
  }

  /** Turns a unit's hold into a lasting allocation. Returns the order with that allocation, or the reason for failing. */
  confirm(order: UnitOrder): UnitOrder | string {
    const { unitId, jobId, owner, reserved: span } = order
    const { nowMs } = this.#context.runtime
    const need = this.inventory.demandOf({ memoryBytes: 0, ...order })
    const held = span ? this.reserved.calendar.get(unitId) : this.#allocations.get(unitId, nowMs)
    const reason = span
      ? this.reserved.calendar.confirm(unitId, { ...need, jobId, owner, span, allow: order.allow })
      : (this.#ports.launcher.refusalFor?.(order) ??
        this.#jobBlocker(jobId, owner) ??
        this.#lendingBlocker(need) ??
        this.#confirmBlocker(order) ??
        this.#allocations.confirm(unitId, need, nowMs, order.reservation))
    if (reason !== undefined) return reason
    this.claims.confirmed(unitId)
    const complete = this.inventory.completeOrder(order, assignGpus(need, held!))
    const foreign = this.#foreignReservation(order)
    return foreign ? { ...complete, reservationOwner: foreign.owner } : complete
  }

  /** Returns why a unit may not keep its resources for a longer time limit, which may be infinite. */
  extensionBlocker(unit: UnitRecord, limitMs: number): string | undefined {
    const { jobId, owner, reservation } = unit.order
    const { wallMs } = this.#context.runtime
    const untilMs = (startOf(unit) ?? wallMs) + limitMs
    return (
      this.#jobBlocker(jobId, owner) ??
      this.maintenance.startBlocker(limitMs === Infinity ? {} : { limitMs: Math.max(1, untilMs - wallMs) }) ??
      this.reserved.calendar.extensionBlocker(
        { unitId: unit.id, ...allocatedTo(unit.order), within: reservation },
        untilMs,
      )
    )
  }

  /** Returns the queue claim that came with a unit's hold. */
  claimOf(unitId: UnitId): Claim | undefined {
    return this.#allocations.claimOf(unitId)
  }

  /** Returns a user's fair-share factor, which is higher for less recent use. */
  shareOf(owner: string): number {
    return this.#usage.factorOf(owner, this.#context.runtime.nowMs)
  }

  /** Rebuilds fair-share usage from the unit logs after a restart. */
  restoreUsage(): void {
    this.#usage = new RecentUsage(this.#context.runtime.nowMs, this.#pastUse())
  }

  whenFree({ jobId, owner, reserved: span, ...size }: RequestOf<'when-free'>): JobReply {
    const { atMs, reason } = this.reserved.calendar.freeFrom({ ...this.inventory.demandOf(size), jobId, owner, span })
    return {
      type: 'free-from',
      ...(atMs !== undefined && { atMs }),
      ...(reason !== undefined && { reason: shorten(reason) }),
    }
  }

  wait(from: PeerId, asked: RequestOf<'wait'>): JobReply {
    return this.#isDraining
      ? refused('the node is shutting down')
      : this.#queue.wait(from, asked, this.inventory.demandOf(asked))
  }

  placeFor(query: unknown): QueuePlace {
    const { claim, ...size } = placeQuery(query, 'query')
    return this.#queue.placeFor(this.inventory.demandOf(size), claim)
  }

  leave(from: PeerId, { jobId, others }: RequestOf<'leave'>): JobReply {
    this.#queue.leave(from, jobId, ...(others ?? []))
    return { type: 'noted' }
  }

  restore(order: UnitOrder): void {
    if (order.reserved) this.reserved.calendar.restore(order.unitId, reservedBy(order))
    else this.#allocations.restore(order.unitId, allocatedTo(order), order.reservation)
  }

  /** Frees a unit's resources and offers them to the queue. */
  release(unitId: UnitId): void {
    this.claims.abandoned(unitId)
    this.#allocations.release(unitId)
    this.reserved.calendar.release(unitId)
    this.#otherGrids?.publish()
    this.#queue.settle()
  }

  /** Charges fair-share usage up to now, including `ending`. Call it before the set of units changes. */
  countUse(ending?: UnitRecord): void {
    const used = this.allocated().filter((unit) => !unit.hasEnded || unit === ending)
    this.#usage.count(
      used.map((unit) => unit.order),
      this.#context.runtime.nowMs,
    )
  }

  /** Returns whether any of the jobs that `isWanted` accepts runs or is queued here. */
  hasWorkOf(isWanted: (jobId: JobId) => boolean): boolean {
    return this.allocated().some(({ order }) => !order.reserved && isWanted(order.jobId)) || this.#queue.has(isWanted)
  }

  /** The number of units that have resources, including those that are not confirmed yet. */
  get allocatedCount(): number {
    return this.#allocations.allocated(this.#context.runtime.nowMs).length
  }

  /** Returns the confirmed units that have resources, without scanning the many finished ones. */
  allocated(): UnitRecord[] {
    return this.#allocations.allocated(this.#context.runtime.nowMs).flatMap(([unitId]) => this.#units.get(unitId) ?? [])
  }

  /** Returns why maintenance or a reservation prevents this unit from starting now, if it does. */
  #startBlocker({ reservation, ...unit }: Starting): string | undefined {
    // The unit ends with its reservation, so only current maintenance matters.
    if (reservation !== undefined)
      return (
        this.maintenance.startBlocker({ limitMs: 0 }) ?? this.reserved.calendar.reservationBlocker(reservation, unit)
      )
    return this.maintenance.startBlocker(unit) ?? this.reserved.calendar.startBlocker(unit)
  }

  /**
   * Why the node accepts no units at all. On a full disk, a confirmation may still fit into the log's last block, but the
   * unit's end would not, and its job would wait here until space is freed.
   */
  get #refusal(): string | undefined {
    return this.#ports.lending?.refusal ?? (this.#ports.isDiskFull() ? "the node's disk is full" : undefined)
  }

  /** Returns why the node's offer, which can change while a unit waits, rules the unit out. */
  #lendingBlocker(need: Demand): string | undefined {
    const { limits } = this.#ports.lending ?? {}
    return (
      this.#refusal ??
      (limits && !fits(need, this.inventory.total) ? 'the unit needs more than the node lends' : undefined)
    )
  }

  /** Returns why the machine's owner keeps this job, or its member, off the machine. */
  #jobBlocker(jobId: JobId, member: string | undefined): string | undefined {
    const { lending } = this.#ports
    if (lending?.isEvicted?.(jobId)) return "the machine's owner has evicted this job"
    const pause = member === undefined ? undefined : pauseFor(lending, member)
    return pause?.reason ?? lending?.blockerOf?.(jobId, member)
  }

  /** Repeats the start checks at confirmation, when the unit's owner has been verified. */
  #confirmBlocker(order: UnitOrder): string | undefined {
    const { owner, limits, reservation } = order
    if (reservation === undefined) return this.maintenance.startBlocker({ limitMs: limits.timeMs })
    const foreign = this.#foreignReservation(order)
    if (foreign && !grantsAccess(foreign.allow, owner, this.#ports.groupsOf(owner)))
      throw new RoostError('DENIED', `reservation ${reservation} belongs to another member`)
    return this.reserved.calendar.list.some(({ jobId }) => jobId === reservation)
      ? this.maintenance.startBlocker({ limitMs: 0 })
      : 'its reservation has ended or does not include this node'
  }

  /** Returns the reservation that a unit asks for, if it belongs to another member. */
  #foreignReservation({ owner, reservation }: UnitOrder): Reserved | undefined {
    if (reservation === undefined) return undefined
    return this.reserved.calendar.list.find(
      (one) => one.jobId === reservation && one.owner !== owner && this.#ports.heirOf(one.owner) !== owner,
    )
  }

  #nodeState(): NodeState {
    const { nowMs } = this.#context.runtime
    this.countUse()
    return {
      nowMs,
      free: this.#allocations.free(nowMs),
      running: this.#otherGrids ? [...this.#present(), ...this.#otherGrids.running] : this.#present(),
      closures: this.#closures(this.#otherGrids?.turns),
    }
  }

  #closures(turns: readonly Closure[] = []): Closure[] {
    const closures = [...this.maintenance.closures, ...this.reserved.calendar.closures, ...turns]
    return closures.toSorted((one, other) => one.fromMs - other.fromMs)
  }

  /** Returns the units that have resources now, with their latest end times. */
  #present(): readonly Present[] {
    const { nowMs } = this.#context.runtime
    return this.#allocations.allocated(nowMs).map(([unitId, { cores, memoryBytes, gpus, claim, within }]) => {
      const unit = this.#units.get(unitId)
      const startedAtMs = steadyMs(this.#context.runtime, unit && startOf(unit))
      const limitMs = unit ? (unit.extendingMs ?? unit.order.limits.timeMs) : claim?.limitMs
      const limitedMs = limitMs ? startedAtMs + limitMs : undefined
      // Treat a preempted unit as ending now, so that nothing is backfilled into its resources.
      const endsByMs = unit && this.#preemptor?.isLeaving(unit) ? nowMs : limitedMs
      return { unitId, cores, memoryBytes, gpus, startedAtMs, within, ...(endsByMs !== undefined && { endsByMs }) }
    })
  }

  #pastUse(): PastUse[] {
    return [...this.#units.values()].flatMap((unit) => {
      const beganMs = startOf(unit)
      if (beganMs === undefined) return []
      const endedMs = unit.unitEvents.find(({ type }) => type === 'exited')?.atMs
      return [
        {
          order: unit.order,
          fromMs: steadyMs(this.#context.runtime, beganMs),
          untilMs: steadyMs(this.#context.runtime, endedMs),
        },
      ]
    })
  }
}

/** The properties of a unit that determine whether it may start. */
interface Starting extends Demand {
  readonly limitMs?: number | undefined
  readonly reservation?: JobId | undefined
}
