import { fits, minus, type Resources } from './request.ts'

/**
 * A time when a node starts nothing, and into which nothing that it starts may reach; or only what fits into the room that is left. Monotonic times; the end may be
 * `Infinity`.
 */
export interface Closure {
  readonly fromMs: number
  readonly untilMs: number
  /** What others than those whom the rest is reserved for may have meanwhile; nothing where it is not given. */
  readonly spare?: Resources
}

/** What is known of how long a unit may run, and of what it takes: without that all there is. */
export interface Limited extends Partial<Resources> {
  readonly limitMs?: number | undefined
}

/**
 * How long before a closure the last unit without a limit starts. Longer has fewer of them still run when it begins, shorter has the node stand
 * idle less. Room that is reserved is lent to none of them, however far ahead: it would be promised twice.
 */
export const UNLIMITED_MS = 24 * 3_600_000

/**
 * The first moment from `fromMs` on at which a unit may start so that it ends before the next of these closures, which are in order of their
 * beginnings, or fits beside it; `Infinity` where there is none.
 */
export function openFrom(unit: Limited, fromMs: number, closures: readonly Closure[] = []): number {
  let atMs = fromMs
  for (const closure of closures)
    if (atMs < closure.untilMs && reaches(unit, atMs, closure) && !isLeftBy(closure, unit)) atMs = closure.untilMs
  return atMs
}

/** The same closures once a unit has started that runs into some of them. */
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
