import { EVICT_MS, RESERVED_LOOK_MS, Waker, type UnitExit } from '../base/index.ts'
import type { UnitOrder } from '../model/index.ts'
import { inBackground, type JobContext } from '../ports/index.ts'
import { ReservationCalendar, type Reserved, type ReservingNode } from '../reservations/index.ts'
import type { Span } from '../spec/index.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Units that run nothing: each keeps a part of its node for its owner, for a time. To its controller it is a unit like any other, which runs from its confirmation on
 * and exits with 0 when that time is over; so all that holds of units and their logs holds of reservations, over restarts and takeovers.
 *
 * A process ends one day, and its lease sooner. What is kept for a time in weeks does neither, so its node asks now and then whether it is still wanted.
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

  /** Until its time is over, or it was ended. */
  async keep(unit: UnitRecord): Promise<void> {
    const span = unit.order.reserved!
    const waker = new Waker(this.#context.sleep)
    this.#wakers.add(waker)
    try {
      while (!unit.hasEnded) {
        const { wallMs } = this.#context.runtime
        const closed = this.#node.closedDuring(span)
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

  /** Whoever is asked whether they are wanted may have come back. */
  wake(): void {
    for (const waker of this.#wakers) waker.wake()
  }

  /** What runs in a reservation ends with it. To be called when one is over, and when a unit begins: one that was only confirmed still does, with its gang. */
  stopOrphanedUnits(): void {
    const reservations = new Set(this.calendar.list.map(({ jobId }) => jobId))
    for (const unit of this.#node.units()) {
      const { reservation } = unit.order
      if (unit.status.phase === 'running' && reservation !== undefined && !reservations.has(reservation))
        inBackground(this.#context, unit.id, this.#node.end(unit, 'its reservation has ended'))
    }
  }

  /** Ends who should be gone by his limit, and waited for files or stood still, where he has room that is reserved at this time. */
  #clear(atMs: number): void {
    const { wallMs } = this.#context.runtime
    let { cores, memoryBytes } = this.calendar.spareAt(atMs) ?? { cores: 0, memoryBytes: 0 }
    for (const unit of this.#node.units()) {
      if (cores >= 0 && memoryBytes >= 0) return
      const { limits, reserved, reservation } = unit.order
      const isLate = unit.unitEvents[0]!.atMs + (limits.timeMs ?? Infinity) <= wallMs
      if (unit.hasEnded || !isLate || reserved || reservation !== undefined) continue
      cores += unit.order.cores
      memoryBytes += unit.order.memoryBytes ?? 0
      inBackground(
        this.#context,
        unit.id,
        this.#node.end(unit, 'it is past its time limit, and its resources are reserved'),
      )
    }
  }
}

/** What they need of their node. */
export interface ReservedUnitsNode extends ReservingNode {
  units(): Iterable<UnitRecord>
  /** Why the node is not there during this time after all: its owner has other plans. */
  closedDuring(span: Span): string | undefined
  /** Asks the controller of a unit whether it is still wanted. */
  ask(unit: UnitRecord): Promise<unknown>
  end(unit: UnitRecord, reason: string): Promise<void>
  exited(unit: UnitRecord, exit: UnitExit): Promise<void>
}

/** What such a unit keeps. */
export function reservedBy({ jobId, owner, cores, memoryBytes = 0, reserved }: UnitOrder): Reserved {
  return { jobId, owner, cores, memoryBytes, span: reserved! }
}
