import { EVICT_MS, RESERVED_LOOK_MS, Waker, type UnitExit } from '../base/index.ts'
import { allocatedTo, type UnitOrder } from '../model/index.ts'
import { inBackground, pauseFor, type JobContext, type LendingPort } from '../ports/index.ts'
import { ReservationCalendar, type Reserved, type ReservingNode } from '../reservations/index.ts'
import type { Span } from '../jobspec/index.ts'
import { plus, shareIn, fits, minus, type Resources } from '../scheduling/index.ts'
import { OVERDUE, RESERVATION_ENDED } from './stop-reasons.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Runs reservations as units without a process. To the controller, such a unit runs from its confirmation and exits
 * with 0 at the end of its period. Reservations therefore survive restarts and failovers like any other unit.
 *
 * A reservation may last for weeks and has no lease, so the worker periodically asks whether it is still wanted.
 */
export class ReservedUnits {
  readonly calendar: ReservationCalendar
  readonly #context: JobContext
  readonly #node: ReservedUnitsNode
  readonly #wakers = new Set<Waker>()

  constructor(context: JobContext, node: ReservedUnitsNode) {
    this.#context = context
    this.#node = node
    this.calendar = new ReservationCalendar(context.runtime, node)
  }

  /** Maintains a reservation until its period ends or it is stopped. */
  async keep(unit: UnitRecord): Promise<void> {
    const span = unit.order.reserved!
    const waker = new Waker(this.#context.sleep)
    this.#wakers.add(waker)
    try {
      while (!unit.hasEnded) {
        const { wallMs } = this.#context.runtime
        const closed = this.#node.closedDuring(span) ?? this.#withdrawal(unit.order)
        if (wallMs >= span.untilMs) await this.#node.exited(unit, { kind: 'exited', code: 0 })
        else if (closed !== undefined) await this.#node.exited(unit, { kind: 'unstartable', reason: closed })
        else {
          const clearMs = span.fromMs - EVICT_MS
          this.#clear(wallMs < clearMs ? wallMs : Math.max(wallMs, span.fromMs))
          inBackground(this.#context, unit.id, this.#node.ask(unit))
          const nextMs = [clearMs, span.fromMs].find((atMs) => wallMs < atMs) ?? span.untilMs
          await waker.wait(Math.min(nextMs - wallMs, RESERVED_LOOK_MS))
        }
      }
    } finally {
      this.#wakers.delete(waker)
    }
  }

  /** Checks all reservations now, because a controller may have returned. */
  wake(): void {
    for (const waker of this.#wakers) waker.wake()
  }

  /**
   * Stops the running units whose reservation has ended. Call it when a reservation ends and when a unit starts, since
   * a confirmed unit still starts with its gang.
   */
  stopOrphanedUnits(): void {
    const reservations = new Set(this.calendar.list.map(({ jobId }) => jobId))
    for (const unit of this.#node.units()) {
      const { reservation } = unit.order
      if (unit.status.phase === 'running' && reservation !== undefined && !reservations.has(reservation))
        this.#evict(unit, RESERVATION_ENDED)
    }
  }

  /**
   * Stops overdue units that occupy resources reserved at `atMs`. A unit can be overdue after slow staging or a
   * suspension.
   */
  #clear(atMs: number): void {
    const { wallMs } = this.#context.runtime
    let spare = this.calendar.spareAt(atMs) ?? { cores: 0, memoryBytes: 0 }
    for (const unit of this.#node.units()) {
      const { limits, reserved, reservation } = unit.order
      const isLate = unit.unitEvents[0]!.atMs + (limits.timeMs ?? Infinity) <= wallMs
      if (unit.hasEnded || !isLate || reserved || reservation !== undefined) continue
      const hasReservedGpu = unit.order.devices?.some(({ id }) => shareIn(spare, id) < 0)
      if (spare.cores >= 0 && spare.memoryBytes >= 0 && !hasReservedGpu) continue
      spare = plus(spare, allocatedTo(unit.order))
      this.#evict(unit, OVERDUE)
    }
  }

  /** Returns why the machine's owner has taken a reservation's resources back, if so. Earlier reservations stay. */
  #withdrawal(order: UnitOrder): string | undefined {
    const limits = this.#node.lending?.limits
    const pause = pauseFor(this.#node.lending, order.owner)
    const own = reservedBy(order)
    if (this.#context.runtime.wallMs >= Math.max(own.span.fromMs, pause?.moveAtMs ?? Infinity)) return pause?.reason
    if (!limits) return undefined
    let left: Resources = this.#node.capacity
    for (const other of this.calendar.list) {
      if (other.jobId === own.jobId) break
      if (other.span.untilMs > own.span.fromMs && fits(other, left)) left = minus(left, other)
    }
    const hasGpus = Object.entries(own.gpus ?? {}).every(([id, share]) => share <= shareIn(left, id))
    return hasGpus && fits(own, left) ? undefined : 'the node no longer lends enough for the reservation'
  }

  #evict(unit: UnitRecord, reason: string): void {
    unit.isEvicted = true
    inBackground(this.#context, unit.id, this.#node.end(unit, reason))
  }
}

/** The node operations that reservations need. */
export interface ReservedUnitsNode extends ReservingNode {
  readonly lending?: LendingPort | undefined
  units(): Iterable<UnitRecord>
  /** Returns the reason for a maintenance window that overlaps this period, if any. */
  closedDuring(span: Span): string | undefined
  /** Asks the controller of a unit whether it is still wanted. */
  ask(unit: UnitRecord): Promise<unknown>
  end(unit: UnitRecord, reason: string): Promise<void>
  exited(unit: UnitRecord, exit: UnitExit): Promise<void>
}

/** Returns the calendar entry for a reservation's unit. */
export function reservedBy(order: UnitOrder): Reserved {
  return { jobId: order.jobId, owner: order.owner, ...allocatedTo(order), span: order.reserved!, allow: order.allow }
}
