import type { Runtime } from '../../../overlay/index.ts'
import { utcText, type JobId, type UnitId } from '../base/index.ts'
import {
  fits,
  minus,
  openFrom,
  spareTimeline,
  type Closure,
  type Occupied,
  type Resources,
  type Taken,
} from '../scheduling/index.ts'
import { spanFault, type Span } from '../spec/index.ts'
import { inTheWayText, reservedText } from './text.ts'

/** Room of one node that is kept for a member: from a time on, until another. */
export interface Reserved extends Resources {
  readonly jobId: JobId
  readonly owner: string
  readonly span: Span
}

/** A unit that is here now; `within` names the reservation whose room it has. */
export interface Present extends Occupied {
  readonly within?: JobId | undefined
}

/** What reserving has to know of its node. Monotonic times. */
export interface ReservingNode {
  readonly capacity: Resources
  present(): readonly Present[]
  /** Its maintenance. */
  closures(): readonly Closure[]
}

/** Reservations that a node keeps at one time. */
export const RESERVED_COUNT_MAX = 100

/** What one member may have reserved of a node: all of its cores for so long, or fewer of them for longer. */
export const RESERVED_MS_MAX = 7 * 86_400_000

/**
 * How much sooner than a reservation begins whatever runs before it has to be over. What a unit takes beside its limit fits in: its files are fetched, and
 * it has some seconds from TERM to KILL.
 */
export const CLEARANCE_MS = 30_000

/**
 * A node's calendar of times to come. What is reserved is never lent to a unit that may still run then: one with a time limit runs before it or beside it, one without
 * a limit beside it alone. So a reservation that is confirmed holds; and where units without a limit run already, nothing is reserved of their room.
 *
 * It counts in whole milliseconds of Unix time, so that one reservation may begin when another one ends.
 */
export class ReservationCalendar {
  readonly #runtime: Pick<Runtime, 'nowMs' | 'wallMs'>
  readonly #node: ReservingNode
  readonly #reserved = new Map<UnitId, Reserved & { readonly heldUntilMs?: number }>()

  constructor(runtime: Pick<Runtime, 'nowMs' | 'wallMs'>, node: ReservingNode) {
    this.#runtime = runtime
    this.#node = node
  }

  /** Keeps it until `heldUntilMs`, or until it is confirmed; or why not. Another unit of the same reservation makes room for this one. */
  hold(unitId: UnitId, asked: Reserved, heldUntilMs: number): string | undefined {
    const before = this.#reserved.get(unitId)
    if (before && before.heldUntilMs === undefined) return undefined
    const others = this.#all().filter(([id, { jobId }]) => id !== unitId && jobId !== asked.jobId)
    const reason = this.#excess(asked, others.length) ?? this.#look(asked, others).reason
    if (reason === undefined) this.#reserved.set(unitId, { ...asked, heldUntilMs })
    return reason
  }

  /** Why what is held cannot be kept. */
  confirm(unitId: UnitId, { cores, memoryBytes, jobId, owner, span }: Reserved): string | undefined {
    const held = this.#all().find(([id]) => id === unitId)?.[1]
    if (!held) return 'the unit has no hold, or its hold has expired'
    const isHeld =
      fits({ cores, memoryBytes }, held) && span.fromMs === held.span.fromMs && span.untilMs === held.span.untilMs
    if (!isHeld || owner !== held.owner) return 'the hold does not match the signed reservation'
    this.restore(unitId, { cores, memoryBytes, jobId, owner, span })
    return undefined
  }

  /** What was confirmed in an earlier life counts, whatever there is by now. */
  restore(unitId: UnitId, reserved: Reserved): void {
    this.#reserved.set(unitId, reserved)
  }

  release(unitId: UnitId): void {
    this.#reserved.delete(unitId)
  }

  /** From when on it could be reserved for so long, and why not sooner; never without a time. What is only held does not count: it may be gone in a moment. */
  freeFrom(asked: Reserved): { readonly atMs?: number; readonly reason?: string } {
    const others = this.#all().filter(
      ([, { jobId, heldUntilMs }]) => heldUntilMs === undefined && jobId !== asked.jobId,
    )
    const reason = this.#excess(asked, others.length)
    return reason === undefined ? this.#look(asked, others) : { reason }
  }

  /** Confirmed, in the order of their beginnings. */
  get list(): readonly Reserved[] {
    return this.#all()
      .filter(([, { heldUntilMs }]) => heldUntilMs === undefined)
      .map(([, reserved]) => reserved)
      .toSorted((one, other) => one.span.fromMs - other.span.fromMs)
  }

  /** What others must leave alone, and what is left to them meanwhile, in order. */
  get closures(): readonly Closure[] {
    const { nowMs, wallMs } = this.#runtime
    return this.#timeline().map(({ fromMs, untilMs, spare }) => ({
      fromMs: nowMs + fromMs - wallMs - CLEARANCE_MS,
      untilMs: nowMs + untilMs - wallMs,
      spare,
    }))
  }

  /** What is neither reserved nor taken at this time, below nothing where somebody overstays; undefined where nothing is reserved. */
  spareAt(wallMs: number): Resources | undefined {
    return this.#timeline().find(({ fromMs, untilMs }) => fromMs <= wallMs && wallMs < untilMs)?.spare
  }

  /** Why such a unit may not start now beside what is reserved. */
  startBlocker(unit: Resources & { readonly limitMs?: number | undefined }): string | undefined {
    const { wallMs } = this.#runtime
    const closures = this.#timeline().map((interval) => ({ ...interval, fromMs: interval.fromMs - CLEARANCE_MS }))
    if (openFrom(unit, wallMs, closures) === wallMs) return undefined
    const untilMs = wallMs + (unit.limitMs ?? Infinity) + CLEARANCE_MS
    const reserved = this.list.find(({ span }) => span.fromMs < untilMs && wallMs < span.untilMs)
    return reserved
      ? inTheWayText(reserved, unit.limitMs, wallMs)
      : 'the resources are being reserved by another request'
  }

  /** Why a unit of this size, for a job of the same member, has no room in a reservation now. */
  reservationBlocker(jobId: JobId, needed: Resources): string | undefined {
    const { wallMs } = this.#runtime
    const reserved = this.list.find((one) => one.jobId === jobId && wallMs < one.span.untilMs)
    if (!reserved) return 'its reservation has ended or does not include this node'
    if (wallMs < reserved.span.fromMs) return `its reservation begins at ${utcText(reserved.span.fromMs)}`
    const used = this.#node.present().filter(({ within }) => within === jobId)
    const left = used.reduce<Resources>(minus, reserved)
    return fits(needed, left) ? undefined : `${needed.cores} cores requested, ${left.cores} left in its reservation`
  }

  /** The times at which something is reserved, and what is left of the node then. */
  #timeline(): readonly Required<Closure>[] {
    const reserved = this.#all().map(takenBy)
    if (reserved.length === 0) return []
    const intervals = spareTimeline([...reserved, ...this.#present()], this.#node.capacity)
    return intervals.filter((interval) => reserved.some((one) => overlaps(interval, one)))
  }

  #all(): readonly (readonly [UnitId, Reserved & { readonly heldUntilMs?: number }])[] {
    const { nowMs } = this.#runtime
    for (const [unitId, { heldUntilMs = Infinity }] of this.#reserved)
      if (heldUntilMs <= nowMs) this.#reserved.delete(unitId)
    return [...this.#reserved]
  }

  #look(
    asked: Reserved,
    others: readonly (readonly [UnitId, Reserved])[],
  ): { readonly atMs?: number; readonly reason?: string } {
    const { cores, memoryBytes, span } = asked
    const startMs = Math.max(span.fromMs, this.#runtime.wallMs)
    const intervals = spareTimeline([...others.map(takenBy), ...this.#present()], this.#node.capacity)
    const maintenance = this.#node.closures().map((closure) => this.#inUnixTime(closure))
    const closures = [...intervals, ...maintenance].toSorted((one, other) => one.fromMs - other.fromMs)
    const openMs = openFrom({ cores, memoryBytes, limitMs: span.untilMs - startMs }, startMs, closures)
    if (openMs === startMs) return { atMs: span.fromMs }
    const reason = this.#reasonAt(asked, others)
    return openMs === Infinity ? { reason } : { atMs: openMs, reason }
  }

  /** What stands in the way, the longest first. */
  #reasonAt({ cores, memoryBytes, span }: Reserved, others: readonly (readonly [UnitId, Reserved])[]): string {
    const { capacity } = this.#node
    const endless = this.#node
      .present()
      .filter(({ within, endsByMs }) => within === undefined && endsByMs === undefined)
    const left = endless.reduce<Resources>(minus, capacity)
    if (!fits({ cores, memoryBytes }, left))
      return `${capacity.cores - left.cores} of ${capacity.cores} cores are used by units without a time limit`
    const [, reserved] = others.find(([, other]) => overlaps(other.span, span)) ?? []
    return reserved
      ? reservedText(reserved, this.#runtime.wallMs)
      : 'units may still be running at that time, or the node is in maintenance'
  }

  /** Why the node keeps no more of this, whenever it is. */
  #excess({ cores, memoryBytes, span, owner, jobId }: Reserved, othersCount: number): string | undefined {
    const { capacity } = this.#node
    if (!fits({ cores, memoryBytes }, capacity)) return `${cores} cores requested, the node has ${capacity.cores}`
    if (othersCount >= RESERVED_COUNT_MAX) return `the node has reached its limit of ${RESERVED_COUNT_MAX} reservations`
    const own = this.#all().filter(([, one]) => one.owner === owner && one.jobId !== jobId)
    const lengthOf = ({ fromMs, untilMs }: Span): number => untilMs - fromMs
    const coreMs = own.reduce((sum, [, one]) => sum + one.cores * lengthOf(one.span), cores * lengthOf(span))
    if (coreMs > capacity.cores * RESERVED_MS_MAX)
      return `the request exceeds the limit per member: all cores of a node for ${RESERVED_MS_MAX / 86_400_000} days in total`
    return spanFault(span, this.#runtime.wallMs)
  }

  /** Those that are here, but for who has the room of a reservation. */
  #present(): Taken[] {
    const { nowMs } = this.#runtime
    const present = this.#node.present().filter(({ within }) => within === undefined)
    return present.map(({ cores, memoryBytes, startedAtMs, endsByMs = Infinity }) => {
      const untilMs = Math.max(endsByMs, nowMs) + CLEARANCE_MS
      return { cores, memoryBytes, ...this.#inUnixTime({ fromMs: startedAtMs, untilMs }) }
    })
  }

  #inUnixTime({ fromMs, untilMs }: Span): Span {
    const { nowMs, wallMs } = this.#runtime
    return { fromMs: Math.round(wallMs + fromMs - nowMs), untilMs: Math.round(wallMs + untilMs - nowMs) }
  }
}

function takenBy([, { cores, memoryBytes, span }]: readonly [UnitId, Reserved]): Taken {
  return { cores, memoryBytes, ...span }
}

function overlaps(one: Span, other: Span): boolean {
  return one.fromMs < other.untilMs && other.fromMs < one.untilMs
}
