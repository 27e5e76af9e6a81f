import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { parseUnitId, shorten, type JobId, type UnitId } from '../base/index.ts'
import { HOLD_MS_MAX, type Claim, type JobReply, type UnitOrder } from '../model/index.ts'
import type { Capacity, JobPorts, JobWorld } from '../ports/index.ts'
import { RESERVED_COUNT_MAX, type Present } from '../reservations/index.ts'
import { fits, type NodeState } from '../scheduling/index.ts'
import { promiseOf, ROOM_PROMISES_MAX, type CapacityReport } from '../why/index.ts'
import { Calendar } from './allocations.ts'
import { Maintenance } from './maintenance.ts'
import { NodeQueue } from './node-queue.ts'
import { Preemptor } from './preemptor.ts'
import { Usage, type PastUse } from './recent-usage.ts'
import { refused, type Asked } from './replies.ts'
import { reservedBy, ReservedUnits, type ReservedUnitsNode } from './reserved-units.ts'
import { startOf, steadyMs, type UnitRecord } from './unit-record.ts'

/** The operations on units that resource management needs. */
interface UnitControl extends Pick<ReservedUnitsNode, 'ask' | 'end' | 'exited'> {
  readonly controllerOf: (home: PeerId) => PeerId
}

/**
 * Decides which units get this node's cores and memory. It combines current allocations, reservations, maintenance
 * windows, the local queue and preemption.
 */
export class NodeResources {
  readonly #world: JobWorld
  readonly #ports: JobPorts
  readonly #units: ReadonlyMap<UnitId, UnitRecord>
  readonly #calendar: Calendar
  readonly maintenance: Maintenance
  /** What is promised for times to come. */
  readonly reserved: ReservedUnits
  readonly #queue: NodeQueue
  /** Only where the node's owner wants that. */
  readonly #preemptor: Preemptor | undefined
  #usage: Usage
  #isDraining = false

  constructor(world: JobWorld, ports: JobPorts, units: ReadonlyMap<UnitId, UnitRecord>, control: UnitControl) {
    this.#world = world
    this.#ports = ports
    this.#units = units
    const { controllerOf, ask, end, exited } = control
    this.#calendar = new Calendar(ports.capacity)
    this.maintenance = new Maintenance(world.runtime, ports.maintenance)
    this.reserved = new ReservedUnits(world, {
      capacity: ports.capacity,
      present: () => this.#present(),
      closures: () => this.maintenance.closures,
      closedDuring: (span) => this.maintenance.closedDuring(span),
      units: () => this.#units.values(),
      ask,
      end,
      exited,
    })
    this.#usage = new Usage(world.runtime.nowMs)
    this.#queue = new NodeQueue(world, {
      capacity: ports.capacity,
      state: () => this.#nodeState(),
      factorOf: (owner, nowMs) => this.#usage.factorOf(owner, nowMs),
      keepsFromWaiting: (request) => this.maintenance.keepsFromWaiting(request),
      onWaiting: () => this.#preemptor?.look(),
    })
    if (ports.preempts)
      this.#preemptor = new Preemptor(world, {
        present: () => this.#present(),
        unit: (unitId) => this.#units.get(unitId),
        plan: (preemptible) => this.#queue.preemptions(preemptible),
        controllerOf,
      })
  }

  /** What a newcomer may have: neither promised, nor reserved, nor somebody's whose turn it is. Nothing while the node drains. */
  get free(): Capacity {
    if (this.maintenance.isOn) return { cores: 0, memoryBytes: 0 }
    const { cores, memoryBytes } = this.#queue.beside(this.#calendar.free(this.#world.runtime.nowMs))
    const spare = this.reserved.room.spareAt(this.#world.runtime.wallMs) ?? { cores, memoryBytes }
    return {
      cores: Math.max(0, Math.min(cores, spare.cores)),
      memoryBytes: Math.max(0, Math.min(memoryBytes, spare.memoryBytes)),
    }
  }

  /** How long a unit may run that starts now. */
  get freeMs(): number {
    return this.maintenance.freeMs
  }

  /** Units of a higher priority than this can have room made here. */
  get preemptsAbove(): number | undefined {
    return this.#preemptor?.lowestPriority
  }

  /** What is promised to whom, and until when. */
  get room(): CapacityReport {
    const isPromise = ({ hasEnded, order }: UnitRecord): boolean => !hasEnded && order.reserved === undefined
    const promises = [...this.#units.values()].filter(isPromise).slice(0, ROOM_PROMISES_MAX)
    const reserved = this.reserved.room.list.slice(0, RESERVED_COUNT_MAX)
    const { next } = this.#queue
    return {
      capacity: this.#ports.capacity,
      free: this.free,
      ...(next && { next }),
      promises: promises.map((unit) => promiseOf(unit.order, startOf(unit))),
      ...(reserved.length > 0 && {
        reserved: reserved.map(({ span, jobId: _jobId, ...one }) => ({ ...one, ...span })),
      }),
    }
  }

  /** What runs here, or is being started; not what is only reserved. */
  get running(): readonly UnitRecord[] {
    return this.promised().filter(({ status }) => status.phase === 'starting' || status.phase === 'running')
  }

  /** Holds nothing more: this node is about to go down. Gangs that it is held for still start. */
  drain(): void {
    this.#isDraining = true
    this.#queue.clear()
  }

  /** Who waits has the room before who comes. CapacityReport that is reserved is for its owner alone, who waits for nobody there. */
  hold(from: PeerId, asked: Asked<'hold'>): JobReply {
    const { unitId, cores, memoryBytes, holdMs, claim, reservation } = asked
    const need = { cores, memoryBytes }
    if (this.#isDraining) return refused('the node is going down')
    const { nowMs } = this.#world.runtime
    const untilMs = nowMs + Math.min(holdMs, HOLD_MS_MAX)
    const { jobId } = parseUnitId(unitId)!
    if (asked.reserved) {
      const reserved = { ...need, jobId, owner: claim?.owner ?? from, span: asked.reserved }
      return this.#held(this.reserved.room.hold(unitId, reserved, untilMs))
    }
    const isNew = !this.#calendar.has(unitId, nowMs)
    const closed = isNew ? this.#keepsFromStarting({ ...need, limitMs: claim?.limitMs, reservation }) : undefined
    if (closed !== undefined) return refused(closed)
    if (isNew && reservation === undefined && fits(need, this.#calendar.free(nowMs))) {
      const reason = this.#queue.admit(from, { ...need, jobId }, claim)
      if (reason !== undefined) return refused(reason)
    }
    return this.#held(this.#calendar.hold(unitId, need, { nowMs, untilMs, claim, within: reservation }))
  }

  #held(reason: string | undefined): JobReply {
    if (reason !== undefined) return refused(reason)
    this.#queue.settle()
    return { type: 'held' }
  }

  /** Turns a unit's hold into a lasting allocation. Returns the reason if it cannot. */
  confirm(order: UnitOrder): string | undefined {
    const { unitId } = order
    return order.reserved
      ? this.reserved.room.confirm(unitId, reservedBy(order))
      : (this.#ports.launcher.objectionTo?.(order) ??
          this.#keepsFromConfirming(order) ??
          this.#calendar.confirm(unitId, needOf(order), this.#world.runtime.nowMs, order.reservation))
  }

  /** Returns the queue claim that came with a unit's hold. */
  claimOf(unitId: UnitId): Claim | undefined {
    return this.#calendar.claimOf(unitId)
  }

  /** Rebuilds fair-share usage from the unit logs after a restart. */
  restoreUsage(): void {
    this.#usage = new Usage(this.#world.runtime.nowMs, this.#pastUse())
  }

  whenFree({ jobId, cores, memoryBytes, owner, reserved: span }: Asked<'when-free'>): JobReply {
    const { atMs, reason } = this.reserved.room.freeFrom({ jobId, cores, memoryBytes, owner, span })
    return {
      type: 'free-from',
      ...(atMs !== undefined && { atMs }),
      ...(reason !== undefined && { reason: shorten(reason) }),
    }
  }

  wait(from: PeerId, asked: Asked<'wait'>): JobReply {
    return this.#isDraining ? refused('the node is going down') : this.#queue.wait(from, asked)
  }

  leave(from: PeerId, { jobId }: Asked<'leave'>): JobReply {
    this.#queue.leave(from, jobId)
    return { type: 'noted' }
  }

  restore(order: UnitOrder): void {
    if (order.reserved) this.reserved.room.restore(order.unitId, reservedBy(order))
    else this.#calendar.restore(order.unitId, needOf(order), order.reservation)
  }

  /** Room has come, and somebody may wait for it. */
  release(unitId: UnitId): void {
    this.#calendar.release(unitId)
    this.reserved.room.release(unitId)
    this.#queue.settle()
  }

  /** To be called before what is used changes; `ending` still counts. */
  countUse(ending?: UnitRecord): void {
    const used = this.promised().filter((unit) => !unit.hasEnded || unit === ending)
    this.#usage.count(
      used.map((unit) => unit.order),
      this.#world.runtime.nowMs,
    )
  }

  /** Confirmed units that have room now: a few, among a thousand that have ended. */
  promised(): UnitRecord[] {
    return this.#calendar.promised(this.#world.runtime.nowMs).flatMap(([unitId]) => this.#units.get(unitId) ?? [])
  }

  /** Why such a unit may not start now, wherever it is in the queue. */
  #keepsFromStarting({ reservation, ...unit }: Starting): string | undefined {
    // Its time is that of the reservation, with which it ends.
    if (reservation !== undefined)
      return this.maintenance.keepsFromStarting({ limitMs: 0 }) ?? this.reserved.room.keepsOut(reservation, unit)
    return this.maintenance.keepsFromStarting(unit) ?? this.reserved.room.keepsFromStarting(unit)
  }

  /** The same once room is held for it, and it is known whose it is. */
  #keepsFromConfirming({ owner, limits, reservation }: UnitOrder): string | undefined {
    if (reservation === undefined) return this.maintenance.keepsFromStarting({ limitMs: limits.timeMs })
    const reserved = this.reserved.room.list.find(({ jobId }) => jobId === reservation)
    if (reserved && reserved.owner !== owner)
      throw new RoostError('DENIED', `reservation ${reservation} belongs to another member`)
    return reserved ? this.maintenance.keepsFromStarting({ limitMs: 0 }) : 'its reservation is not here, or over'
  }

  #nodeState(): NodeState {
    const { nowMs } = this.#world.runtime
    this.countUse()
    const closures = [...this.maintenance.closures, ...this.reserved.room.closures]
    return {
      nowMs,
      free: this.#calendar.free(nowMs),
      running: this.#present(),
      closures: closures.toSorted((one, other) => one.fromMs - other.fromMs),
    }
  }

  /** Whoever has room now, and until when at the latest. */
  #present(): readonly Present[] {
    const { nowMs } = this.#world.runtime
    return this.#calendar.promised(nowMs).map(([unitId, { cores, memoryBytes, claim, within }]) => {
      const unit = this.#units.get(unitId)
      const startedAtMs = steadyMs(this.#world.runtime, unit && startOf(unit))
      const limitMs = unit ? unit.order.limits.timeMs : claim?.limitMs
      const limitedMs = limitMs === undefined ? undefined : startedAtMs + limitMs
      // So that nobody slips into the room that is being made.
      const endsByMs = unit && this.#preemptor?.isLeaving(unit) ? nowMs : limitedMs
      return { unitId, cores, memoryBytes, startedAtMs, within, ...(endsByMs !== undefined && { endsByMs }) }
    })
  }

  #pastUse(): PastUse[] {
    return [...this.#units.values()].flatMap((unit) => {
      const beganMs = startOf(unit)
      if (beganMs === undefined) return []
      const endedMs = unit.news.find(({ type }) => type === 'exited')?.atMs
      return [
        {
          order: unit.order,
          fromMs: steadyMs(this.#world.runtime, beganMs),
          untilMs: steadyMs(this.#world.runtime, endedMs),
        },
      ]
    })
  }
}

/** What a unit is that may start. */
interface Starting extends Capacity {
  readonly limitMs?: number | undefined
  readonly reservation?: JobId | undefined
}

function needOf(order: UnitOrder): Capacity {
  return { cores: order.cores, memoryBytes: order.memoryBytes ?? 0 }
}
