import { closuresBeside, openFrom, narrowGpusFrom, type Closure } from './closures.ts'
import type { Order } from './queue-order.ts'
import {
  fits,
  minus,
  plus,
  assignGpus,
  narrowGpus,
  type Occupied,
  type Resources,
  type UnitRequest,
} from './request.ts'

/**
 * Chooses the queued units to start now, using EASY backfill over all resources (Lifka, "The ANL/IBM SP scheduling
 * system", JSSPP 1995; Mu'alem and Feitelson, IEEE TPDS 12(6), 2001).
 *
 * Units start in order until one does not fit. That unit, the *head*, gets a reservation for the time when enough
 * running units will have ended. A later unit may start now if it ends by then, or uses only resources that the head
 * does not need. Small units thus fill gaps without delaying the head, as long as time limits hold.
 *
 * A running unit without a time limit is expected to run as long again as it has so far, which is the median for
 * processes (Harchol-Balter and Downey, ACM TOCS 15(3), 1997). A reservation based on this is marked as a guess. It is
 * not made more than `GUESS_MS_MAX` ahead, or a unit that has run for days would idle other cores for days. A queued
 * unit without a limit can be backfilled only into resources that the head does not need.
 *
 * A unit must also end before any maintenance or advance reservation (`closures.ts`), or fit alongside it. If the head
 * does not, its reservation starts after the closure.
 */
export function planStarts(order: Order, node: NodeState): Plan {
  const { nowMs } = node
  const starts: UnitRequest[] = []
  let { free, closures } = node
  let reserved: Reservation | undefined
  const narrow = (request: UnitRequest): UnitRequest => {
    const open = narrowGpusFrom(request, nowMs, closures)
    return reserved && !endsBefore(request, nowMs, reserved.fromMs) ? narrowGpus(open, reserved.spare) : open
  }
  const canStart = (request: UnitRequest): boolean =>
    (request.notBeforeMs ?? nowMs) <= nowMs &&
    openFrom(request, nowMs, closures) === nowMs &&
    fits(narrow(request), free) &&
    (!reserved || endsBefore(request, nowMs, reserved.fromMs) || fits(request, reserved.spare))
  // Once the head is known, free resources only shrink, so units that cannot start now can be dropped from this plan.
  let isNarrowed = false
  for (let request = order.next(); request; request = order.next()) {
    if (canStart(request)) {
      request = assignGpus(narrow(request), free)
      starts.push(request)
      free = minus(free, request)
      closures = closuresBeside(request, nowMs, closures)
      if (reserved && !endsBefore(request, nowMs, reserved.fromMs))
        reserved = { ...reserved, spare: minus(reserved.spare, request) }
      isNarrowed = false
    } else if (!request.isStandby) {
      reserved ??= reserve(request, { ...node, free, ...(closures && { closures }) }, starts)
      if (reserved && !isNarrowed) order.keep(canStart)
      isNarrowed = reserved !== undefined
    }
  }
  return reserved ? { starts, reserved } : { starts }
}

export interface NodeState {
  readonly nowMs: number
  /** The unallocated resources. */
  readonly free: Resources
  readonly running: readonly Occupied[]
  /** Maintenance windows and reservations, ordered by start. */
  readonly closures?: readonly Closure[]
}

export interface Plan {
  /** The units to start now, in order, with their GPUs chosen. They all fit together. */
  readonly starts: readonly UnitRequest[]
  /** The reservation for the first waiting unit with a foreseeable start, if any. */
  readonly reserved?: Reservation
}

export interface Reservation {
  readonly unitId: string
  readonly fromMs: number
  /** Whether the time depends on a unit without a time limit. */
  readonly isGuess: boolean
  /** The resources left over when the head starts. */
  readonly spare: Resources
}

/** The minimum remaining run time assumed for a unit without a time limit. */
const REMAINING_MS_MIN = 60_000

/**
 * How far ahead a reservation may be if it is based on a guess or on a gang's other nodes. A longer horizon idles more
 * resources; a shorter one makes large units wait longer behind small ones without limits.
 */
export const GUESS_MS_MAX = 3_600_000

/** The expected release of a unit's resources. */
export interface End extends Resources {
  readonly atMs: number
  readonly isGuess: boolean
}

/** Returns the expected ends of running units, soonest first. An overdue unit is expected to end now. */
export function endsOf(running: readonly Occupied[], nowMs: number): End[] {
  const ends = running.map(({ cores, memoryBytes, gpus, startedAtMs, endsByMs }): End => {
    const isGuess = endsByMs === undefined
    const atMs = isGuess ? nowMs + Math.max(nowMs - startedAtMs, REMAINING_MS_MIN) : Math.max(endsByMs, nowMs)
    return { cores, memoryBytes, gpus, atMs, isGuess }
  })
  return ends.sort((one, other) => one.atMs - other.atMs)
}

/** Returns the expected end of a unit that starts at `startMs`. */
export function endOf(request: UnitRequest, startMs: number): End {
  const { cores, memoryBytes, gpus, limitMs } = request
  return { cores, memoryBytes, gpus, atMs: startMs + (limitMs ?? REMAINING_MS_MIN), isGuess: limitMs === undefined }
}

function reserve(head: UnitRequest, node: NodeState, starts: readonly UnitRequest[]): Reservation | undefined {
  const started = starts.map((request): Occupied => ({
    ...request,
    startedAtMs: node.nowMs,
    ...(request.limitMs === undefined ? {} : { endsByMs: node.nowMs + request.limitMs }),
  }))
  let fromMs = openFrom(head, Math.max(node.nowMs, head.notBeforeMs ?? node.nowMs), node.closures)
  let free = node.free
  let isGuess = false
  const needed = (): UnitRequest => narrowGpusFrom(head, fromMs, node.closures)
  for (const end of endsOf([...node.running, ...started], node.nowMs)) {
    if (end.atMs > fromMs && fits(needed(), free)) break
    free = plus(free, end)
    fromMs = openFrom(head, Math.max(fromMs, end.atMs), node.closures)
    isGuess ||= end.isGuess
  }
  const isUnsure = isGuess || (head.notBeforeMs ?? 0) > node.nowMs
  if (fromMs === Infinity || !fits(needed(), free) || (isUnsure && fromMs - node.nowMs > GUESS_MS_MAX)) return undefined
  return { unitId: head.unitId, fromMs, isGuess, spare: minus(free, assignGpus(needed(), free)) }
}

function endsBefore({ limitMs }: UnitRequest, nowMs: number, fromMs: number): boolean {
  return limitMs !== undefined && nowMs + limitMs <= fromMs
}
