import type { Runtime, AccessList } from '../../../overlay/index.ts'
import { bytesText, countText, utcText, type JobId, type UnitId } from '../base/index.ts'
import {
  fits,
  minus,
  openFrom,
  spareTimeline,
  assignGpus,
  gpuShortage,
  narrowGpus,
  narrowGpusFrom,
  resourcesOf,
  WHOLE_GPU,
  type Closure,
  type Occupied,
  type Resources,
  type Taken,
  type Demand,
  type Limited,
} from '../scheduling/index.ts'
import { spanFault, type Span } from '../jobspec/index.ts'
import { elsewhereText, inTheWayText, reservedText } from './text.ts'

/** Resources of one node that are reserved for a member for a period. */
export interface Reserved extends Demand {
  readonly jobId: JobId
  readonly owner: string
  readonly span: Span
  /** The other members and groups that may use it. A hold has none, because it is not signed. */
  readonly allow?: AccessList | undefined
}

/** A unit with resources on this node. `within` is the reservation that it runs in. */
export interface Present extends Occupied {
  readonly within?: JobId | undefined
}

/** The node state that the calendar needs. Times are monotonic. */
export interface ReservingNode {
  readonly capacity: Resources
  /** The capacity without the GPUs that are busy outside roost, which are reserved last. */
  readonly usable?: Resources
  present(): readonly Present[]
  /** Returns the maintenance windows. */
  closures(): readonly Closure[]
  elsewhere?(): TakenElsewhere | undefined
}

/** What other grids have of the node's machine, in Unix time. */
export interface TakenElsewhere {
  readonly reserved: readonly Span[]
  /** Returns what their units and reservations take of this node's capacity. */
  taken(): readonly Taken[]
}

/** The maximum number of reservations on one node. */
export const RESERVED_COUNT_MAX = 100

/** One member's quota on a node: all cores or all GPUs for this long, or fewer for proportionally longer. */
export const RESERVED_MS_MAX = 7 * 86_400_000

/** The resources to which `RESERVED_MS_MAX` applies. */
const QUOTAS: Readonly<Record<string, (resources: Resources) => number>> = {
  cores: ({ cores }) => cores,
  GPUs: ({ gpus = {} }) => Object.values(gpus).reduce((sum, share) => sum + share / WHOLE_GPU, 0),
}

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
 * A reservation that names no memory leaves its units to take theirs as any other unit does.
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
    if (reason !== undefined) return reason
    const { capacity, usable = capacity } = this.#node
    const { unit, startMs, closures } = this.#plan(asked, others)
    const open = narrowGpusFrom(unit, startMs, closures)
    const { gpus } = assignGpus(open, open.gpuChoice?.count !== 'all' && fits(open, usable) ? usable : capacity)
    this.#reserved.set(unitId, { ...asked, gpus, gpuChoice: undefined, heldUntilMs })
    return undefined
  }

  /** Returns a held or confirmed reservation. */
  get(unitId: UnitId): Reserved | undefined {
    return this.#all().find(([id]) => id === unitId)?.[1]
  }

  /** Confirms a hold. Returns the reason if it cannot. */
  confirm(unitId: UnitId, { jobId, owner, span, allow, ...needed }: Reserved): string | undefined {
    const held = this.get(unitId)
    if (!held) return 'the unit has no hold, or its hold has expired'
    const isHeld = fits(needed, held) && span.fromMs === held.span.fromMs && span.untilMs === held.span.untilMs
    if (!isHeld || owner !== held.owner) return 'the hold does not match the signed reservation'
    this.restore(unitId, { ...resourcesOf(assignGpus(needed, held)), jobId, owner, span, allow })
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

  /** The held and confirmed reservations. */
  get taken(): readonly Taken[] {
    return this.#all().map(takenBy)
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

  /** Returns why a reservation prevents this unit from starting now, if one does. The unit `exceptId` does not count. */
  startBlocker(unit: Demand & Limited, exceptId?: UnitId): string | undefined {
    const { wallMs } = this.#runtime
    const closures = this.#timeline(exceptId).map((interval) => ({
      ...interval,
      fromMs: interval.fromMs - CLEARANCE_MS,
    }))
    if (openFrom(unit, wallMs, closures) === wallMs) return undefined
    const untilMs = wallMs + (unit.limitMs ?? Infinity) + CLEARANCE_MS
    const reserved = this.list.find(({ span }) => span.fromMs < untilMs && wallMs < span.untilMs)
    if (reserved) return inTheWayText(reserved, unit.limitMs, wallMs)
    const elsewhere = this.#node.elsewhere?.()?.reserved.find((span) => overlaps(span, { fromMs: wallMs, untilMs }))
    return elsewhere ? elsewhereText(elsewhere) : 'the resources are being reserved by another request'
  }

  /** Returns why a reservation prevents a running unit from continuing until a Unix time, if one does. */
  extensionBlocker({ unitId, within, ...used }: Omit<Present, 'startedAtMs'>, untilMs: number): string | undefined {
    const limitMs = untilMs === Infinity ? undefined : untilMs - this.#runtime.wallMs
    if (within === undefined) return this.startBlocker({ ...used, limitMs }, unitId)
    const endMs = this.list.findLast(({ jobId }) => jobId === within)?.span.untilMs
    if (endMs === undefined) return 'its reservation has ended'
    if (limitMs !== undefined && untilMs > endMs) return `its reservation ends at ${utcText(endMs)}`
    const unreserved = this.#unreservedOf({ ...used, within })
    return unreserved && this.startBlocker({ ...unreserved, limitMs }, unitId)
  }

  /** Returns why a unit of this size cannot start in its reservation now, if it cannot. */
  reservationBlocker(jobId: JobId, needed: Demand & Limited): string | undefined {
    const { wallMs } = this.#runtime
    const reserved = this.list.find((one) => one.jobId === jobId && wallMs < one.span.untilMs)
    if (!reserved) return 'its reservation has ended or does not include this node'
    if (wallMs < reserved.span.fromMs) return `its reservation begins at ${utcText(reserved.span.fromMs)}`
    const left = this.#unitsIn(jobId).reduce<Resources>(minus, reserved)
    if (fits(needed, reserved.memoryBytes === 0 ? { ...left, memoryBytes: Infinity } : left)) {
      const unreserved = this.#unreservedOf({ ...needed, within: jobId })
      return unreserved && this.startBlocker({ ...unreserved, limitMs: needed.limitMs })
    }
    const state = 'left in its reservation'
    const shortage =
      needed.cores > left.cores
        ? `${countText(needed.cores, 'core')} requested, ${left.cores}`
        : `${bytesText(needed.memoryBytes)} of memory requested, ${bytesText(left.memoryBytes)}`
    return gpuShortage(needed, left, state) ?? `${shortage} ${state}`
  }

  /** Returns the part of a unit's resources that no reservation covers, if there is any. */
  #unreservedOf({ cores, memoryBytes, gpus, within }: Resources & Pick<Present, 'within'>): Resources | undefined {
    if (within === undefined) return { cores, memoryBytes, gpus }
    const isUncovered = memoryBytes > 0 && this.list.some((one) => one.jobId === within && one.memoryBytes === 0)
    return isUncovered ? { cores: 0, memoryBytes } : undefined
  }

  /** Restricts a starting unit to the GPUs left in its reservation, or else to those that no reservation needs. */
  narrowGpus<Unit extends Demand & Limited>(unit: Unit, within: JobId | undefined): Unit {
    if (!unit.gpuChoice) return unit
    const { nowMs, wallMs } = this.#runtime
    const reserved = this.list.find(({ jobId, span }) => jobId === within && wallMs < span.untilMs)
    if (!reserved) return narrowGpusFrom(unit, nowMs, this.closures)
    return narrowGpus(unit, this.#unitsIn(reserved.jobId).reduce<Resources>(minus, reserved))
  }

  #unitsIn(jobId: JobId): readonly Present[] {
    return this.#node.present().filter(({ within }) => within === jobId)
  }

  /** Returns the intervals that have a reservation, with the spare resources in each. */
  #timeline(exceptId?: UnitId): readonly Required<Closure>[] {
    const { taken } = this
    const reserved = [...taken, ...(this.#node.elsewhere?.()?.reserved ?? [])]
    if (reserved.length === 0) return []
    const intervals = spareTimeline([...taken, ...this.#present(exceptId)], this.#node.capacity)
    return intervals.filter((interval) => reserved.some((one) => overlaps(interval, one)))
  }

  #all(): readonly (readonly [UnitId, Reserved & { readonly heldUntilMs?: number }])[] {
    const { nowMs } = this.#runtime
    for (const [unitId, { heldUntilMs = Infinity }] of this.#reserved)
      if (heldUntilMs <= nowMs) this.#reserved.delete(unitId)
    return [...this.#reserved]
  }

  /** Describes a requested reservation as a unit that must fit between closures. */
  #plan(
    asked: Reserved,
    others: readonly (readonly [UnitId, Reserved])[],
  ): { readonly unit: Demand & Limited; readonly startMs: number; readonly closures: readonly Closure[] } {
    const { jobId, span } = asked
    // A reservation that is rescheduled while units run in it must keep its GPUs.
    const current = this.#unitsIn(jobId).some(({ gpus }) => gpus) && this.list.find((one) => one.jobId === jobId)
    const needed = current ? narrowGpus(asked, current) : asked
    const startMs = Math.max(span.fromMs, this.#runtime.wallMs)
    const intervals = spareTimeline([...others.map(takenBy), ...this.#present()], this.#node.capacity)
    const maintenance = this.#node.closures().map((closure) => this.#inUnixTime(closure))
    const closures = [...intervals, ...maintenance].toSorted((one, other) => one.fromMs - other.fromMs)
    return { unit: { ...needed, limitMs: span.untilMs - startMs }, startMs, closures }
  }

  #look(
    asked: Reserved,
    others: readonly (readonly [UnitId, Reserved])[],
  ): { readonly atMs?: number; readonly reason?: string } {
    const { unit, startMs, closures } = this.#plan(asked, others)
    const openMs = openFrom(unit, startMs, closures)
    if (openMs === startMs) return { atMs: asked.span.fromMs }
    const reason = this.#reasonAt(asked, others)
    return openMs === Infinity ? { reason } : { atMs: openMs, reason }
  }

  /** Describes the longest-lasting obstacle to a reservation. */
  #reasonAt({ span, ...needed }: Reserved, others: readonly (readonly [UnitId, Reserved])[]): string {
    const { capacity } = this.#node
    const endless = this.#node
      .present()
      .filter(({ within, endsByMs }) => within === undefined && endsByMs === undefined)
    const left = endless.reduce<Resources>(minus, capacity)
    if (!fits(needed, left))
      return (
        gpuShortage(needed, left, 'not used by units without a time limit') ??
        `${capacity.cores - left.cores} of ${capacity.cores} cores are used by units without a time limit`
      )
    const elsewhere = this.#node.elsewhere?.()?.taken() ?? []
    if (elsewhere.some((taken) => overlaps(taken, span) && !fits(needed, minus(left, taken))))
      return 'another grid uses or has reserved the machine at that time'
    const [, reserved] = others.find(([, other]) => overlaps(other.span, span)) ?? []
    return reserved
      ? reservedText(reserved, this.#runtime.wallMs)
      : 'units may still be running at that time, or the node is in maintenance'
  }

  /** Returns the limit that a request exceeds, if any. */
  #excess(asked: Reserved, othersCount: number): string | undefined {
    const { cores, span, owner, jobId } = asked
    const { capacity } = this.#node
    if (!fits(asked, capacity))
      return (
        gpuShortage(asked, capacity, 'suitable on the node') ??
        `${cores} cores requested, the node has ${capacity.cores}`
      )
    if (othersCount >= RESERVED_COUNT_MAX) return `the node has reached its limit of ${RESERVED_COUNT_MAX} reservations`
    const own = this.#all().filter(([, one]) => one.owner === owner && one.jobId !== jobId)
    const all = [assignGpus(asked, capacity), ...own.map(([, one]) => one)]
    for (const [name, amountOf] of Object.entries(QUOTAS)) {
      const total = all.reduce((sum, one) => sum + amountOf(one) * (one.span.untilMs - one.span.fromMs), 0)
      if (total > amountOf(capacity) * RESERVED_MS_MAX)
        return `the request exceeds the limit per member: all ${name} of a node for ${RESERVED_MS_MAX / 86_400_000} days in total`
    }
    return spanFault(span, this.#runtime.wallMs)
  }

  /** Returns the periods occupied by current units outside reservations, and by other grids. */
  #present(exceptId?: UnitId): Taken[] {
    const { nowMs } = this.#runtime
    const present = this.#node.present().filter(({ unitId }) => unitId !== exceptId)
    const own = present.flatMap((unit) => {
      const { startedAtMs, endsByMs = Infinity } = unit
      const unreserved = this.#unreservedOf(unit)
      const untilMs = Math.max(endsByMs, nowMs) + CLEARANCE_MS
      return unreserved ? { ...unreserved, ...this.#inUnixTime({ fromMs: startedAtMs, untilMs }) } : []
    })
    return [...own, ...(this.#node.elsewhere?.()?.taken() ?? [])]
  }

  #inUnixTime({ fromMs, untilMs }: Span): Span {
    const { nowMs, wallMs } = this.#runtime
    return { fromMs: Math.round(wallMs + fromMs - nowMs), untilMs: Math.round(wallMs + untilMs - nowMs) }
  }
}

function takenBy([, { cores, memoryBytes, gpus, span }]: readonly [UnitId, Reserved]): Taken {
  return { cores, memoryBytes, gpus, ...span }
}

function overlaps(one: Span, other: Span): boolean {
  return one.fromMs < other.untilMs && other.fromMs < one.untilMs
}
