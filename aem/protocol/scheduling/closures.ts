import { fits, minus, type Resources } from './request.ts'

/**
 * A period of maintenance or advance reservation. A new unit may overlap it only if it fits in `spare`. Times are
 * monotonic, and the end may be `Infinity`.
 */
export interface Closure {
  readonly fromMs: number
  readonly untilMs: number
  /** The resources that stay available to other units. Default: none. */
  readonly spare?: Resources
}

/** A unit's time limit and size. A missing size counts as the whole node. */
export interface Limited extends Partial<Resources> {
  readonly limitMs?: number | undefined
}

/**
 * The run time assumed for a unit without a time limit when maintenance is ahead. A longer one leaves fewer such units
 * running, but idles the node more. It does not apply to reserved resources, which such a unit never gets.
 */
export const UNLIMITED_MS = 24 * 3_600_000

/**
 * Returns the earliest start from `fromMs` on at which a unit ends before, or fits alongside, each closure. Returns
 * `Infinity` if there is none. The closures must be ordered by start.
 */
export function openFrom(unit: Limited, fromMs: number, closures: readonly Closure[] = []): number {
  let atMs = fromMs
  for (const closure of closures)
    if (atMs < closure.untilMs && reaches(unit, atMs, closure) && !isLeftBy(closure, unit)) atMs = closure.untilMs
  return atMs
}

/** Subtracts a starting unit from the spare resources of the closures that it overlaps. */
export function closuresBeside(
  unit: Limited & Resources,
  nowMs: number,
  closures: readonly Closure[] = [],
): readonly Closure[] {
  if (closures.every(({ spare }) => spare === undefined)) return closures
  return closures.map((closure) =>
    closure.spare && reaches(unit, nowMs, closure) ? { ...closure, spare: minus(closure.spare, unit) } : closure,
  )
}

function reaches({ limitMs }: Limited, startMs: number, { fromMs, spare }: Closure): boolean {
  return startMs + (limitMs ?? (spare ? Infinity : UNLIMITED_MS)) > fromMs
}

function isLeftBy({ spare }: Closure, { cores = Infinity, memoryBytes = Infinity }: Limited): boolean {
  return spare !== undefined && fits({ cores, memoryBytes }, spare)
}
