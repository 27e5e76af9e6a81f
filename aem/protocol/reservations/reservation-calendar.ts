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
import { spanFault, type Span } from '../jobspec/index.ts'
import { inTheWayText, reservedText } from './text.ts'

/** Resources of one node that are reserved for a member for a period. */
export interface Reserved extends Resources {
  readonly jobId: JobId
  readonly owner: string
  readonly span: Span
}

/** A unit with resources on this node. `within` is the reservation that it runs in. */
export interface Present extends Occupied {
  readonly within?: JobId | undefined
}

/** The node state that the calendar needs. Times are monotonic. */
export interface ReservingNode {
  readonly capacity: Resources
  present(): readonly Present[]
  /** Returns the maintenance windows. */
  closures(): readonly Closure[]
}

/** The maximum number of reservations on one node. */
export const RESERVED_COUNT_MAX = 100

/** One member's quota on a node: all cores for this long, or fewer cores for proportionally longer. */
export const RESERVED_MS_MAX = 7 * 86_400_000

/**
 * The margin between a unit's time limit and the start of a reservation. It covers staging and the delay between TERM
 * and KILL.
 */
export const CLEARANCE_MS = 30_000

/**
 * A node's advance reservations. Reserved resources are never given to a unit that could still be running when they are
 * needed. A unit with a time limit must end in time or fit alongside; one without a limit must fit alongside. For the
 * same reason, resources in use without a time limit cannot be reserved.
 *
 * Times are whole Unix milliseconds, so one reservation can start exactly when another ends.
 */
export class ReservationCalendar {
  readonly #runtime: Pick<Runtime, 'nowMs' | 'wallMs'>
  readonly #node: ReservingNode
  readonly #reserved = new Map<UnitId, Reserved & { readonly heldUntilMs?: number }>()

  constructor(runtime: Pick<Runtime, 'nowMs' | 'wallMs'>, node: ReservingNode) {
    this.#runtime = runtime
    this.#node = node
  }

  /**
   * Holds a period until `heldUntilMs` or confirmation. Returns the reason if it cannot. Other units of the same
   * reservation do not conflict.
   */
  hold(unitId: UnitId, asked: Reserved, heldUntilMs: number): string | undefined {
    const before = this.#reserved.get(unitId)
    if (before && before.heldUntilMs === undefined) return undefined
    const others = this.#all().filter(([id, { jobId }]) => id !== unitId && jobId !== asked.jobId)
    const reason = this.#excess(asked, others.length) ?? this.#look(asked, others).reason
    if (reason === undefined) this.#reserved.set(unitId, { ...asked, heldUntilMs })
    return reason
  }

  /** Confirms a hold. Returns the reason if it cannot. */
  confirm(unitId: UnitId, { cores, memoryBytes, jobId, owner, span }: Reserved): string | undefined {
    const held = this.#all().find(([id]) => id === unitId)?.[1]
    if (!held) return 'the unit has no hold, or its hold has expired'
    const isHeld =
      fits({ cores, memoryBytes }, held) && span.fromMs === held.span.fromMs && span.untilMs === held.span.untilMs
    if (!isHeld || owner !== held.owner) return 'the hold does not match the signed reservation'
    this.restore(unitId, { cores, memoryBytes, jobId, owner, span })
    return undefined
  }

  /** Adds a confirmed reservation without checking for conflicts, as recovery requires. */
  restore(unitId: UnitId, reserved: Reserved): void {
    this.#reserved.set(unitId, reserved)
  }

  release(unitId: UnitId): void {
    this.#reserved.delete(unitId)
  }

  /**
   * Returns the earliest possible start, if any, and why it is later than requested. Ignores holds, which may soon
   * expire.
   */
  freeFrom(asked: Reserved): { readonly atMs?: number; readonly reason?: string } {
    const others = this.#all().filter(
      ([, { jobId, heldUntilMs }]) => heldUntilMs === undefined && jobId !== asked.jobId,
    )
    const reason = this.#excess(asked, others.length)
    return reason === undefined ? this.#look(asked, others) : { reason }
  }

  /** The confirmed reservations, ordered by start. */
  get list(): readonly Reserved[] {
    return this.#all()
      .filter(([, { heldUntilMs }]) => heldUntilMs === undefined)
      .map(([, reserved]) => reserved)
      .toSorted((one, other) => one.span.fromMs - other.span.fromMs)
  }

  /** The reserved periods in order, with the resources that remain for other units. */
  get closures(): readonly Closure[] {
    const { nowMs, wallMs } = this.#runtime
    return this.#timeline().map(({ fromMs, untilMs, spare }) => ({
      fromMs: nowMs + fromMs - wallMs - CLEARANCE_MS,
      untilMs: nowMs + untilMs - wallMs,
      spare,
    }))
  }

  /**
   * Returns the resources that are neither reserved nor used at a time, or undefined if nothing is reserved then. They
   * are negative if a unit is overdue.
   */
  spareAt(wallMs: number): Resources | undefined {
    return this.#timeline().find(({ fromMs, untilMs }) => fromMs <= wallMs && wallMs < untilMs)?.spare
  }

  /** Returns why a reservation prevents this unit from starting now, if one does. */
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

  /** Returns why a unit of this size cannot start in its reservation now, if it cannot. */
  reservationBlocker(jobId: JobId, needed: Resources): string | undefined {
    const { wallMs } = this.#runtime
    const reserved = this.list.find((one) => one.jobId === jobId && wallMs < one.span.untilMs)
    if (!reserved) return 'its reservation has ended or does not include this node'
    if (wallMs < reserved.span.fromMs) return `its reservation begins at ${utcText(reserved.span.fromMs)}`
    const used = this.#node.present().filter(({ within }) => within === jobId)
    const left = used.reduce<Resources>(minus, reserved)
    return fits(needed, left) ? undefined : `${needed.cores} cores requested, ${left.cores} left in its reservation`
  }

  /** Returns the intervals that have a reservation, with the spare resources in each. */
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

  /** Describes the longest-lasting obstacle to a reservation. */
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

  /** Returns the limit that a request exceeds, if any. */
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

  /** Returns the periods occupied by current units outside reservations. */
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
