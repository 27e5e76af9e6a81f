import { fits, minus, narrowGpus, type Resources, type Demand } from './request.ts'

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
export interface Limited extends Partial<Demand> {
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
  for (const closure of closures) if (overlaps(unit, atMs, closure) && !isLeftBy(closure, unit)) atMs = closure.untilMs
  if (!unit.gpuChoice) return atMs
  // Each closure leaves enough GPUs, but the unit needs the same ones throughout.
  const narrowed = narrowGpusFrom({ cores: 0, memoryBytes: 0, ...unit }, atMs, closures)
  const first = closures.find((closure) => overlaps(unit, atMs, closure))
  return !first || isLeftBy(first, narrowed) ? atMs : openFrom(unit, first.untilMs, closures)
}

/** Restricts the choice of a unit that starts at `startMs` to the GPUs that no closure takes while it runs. */
export function narrowGpusFrom<Unit extends Limited & Demand>(
  unit: Unit,
  startMs: number,
  closures: readonly Closure[] = [],
): Unit {
  if (!unit.gpuChoice) return unit
  const spares = closures.flatMap((closure) => (closure.spare && overlaps(unit, startMs, closure) ? closure.spare : []))
  return spares.reduce<Unit>(narrowGpus, unit)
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

function overlaps(unit: Limited, startMs: number, closure: Closure): boolean {
  return startMs < closure.untilMs && reaches(unit, startMs, closure)
}

function reaches({ limitMs }: Limited, startMs: number, { fromMs, spare }: Closure): boolean {
  return startMs + (limitMs ?? (spare ? Infinity : UNLIMITED_MS)) > fromMs
}

function isLeftBy({ spare }: Closure, { cores = Infinity, memoryBytes = Infinity, gpus, gpuChoice }: Limited): boolean {
  return spare !== undefined && fits({ cores, memoryBytes, gpus, gpuChoice }, spare)
}
