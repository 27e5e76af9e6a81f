import type { Closure } from './closures.ts'
import { minus, plus, type Resources } from './request.ts'

/** Resources occupied for a period, on any clock. The end may be `Infinity`. */
export interface Taken extends Resources {
  readonly fromMs: number
  readonly untilMs: number
}

/** Returns the spare resources in each interval between the first start and the last end, in time order. */
export function spareTimeline(taken: readonly Taken[], capacity: Resources): Required<Closure>[] {
  const changes = taken
    .flatMap((one) => [
      { atMs: one.fromMs, apply: (resources: Resources): Resources => minus(resources, one) },
      { atMs: one.untilMs, apply: (resources: Resources): Resources => plus(resources, one) },
    ])
    .toSorted((one, other) => (one.atMs === other.atMs ? 0 : one.atMs - other.atMs))
  const intervals: Required<Closure>[] = []
  let spare = capacity
  for (const [index, { atMs, apply }] of changes.entries()) {
    spare = apply(spare)
    const untilMs = changes[index + 1]?.atMs ?? atMs
    if (untilMs > atMs) intervals.push({ fromMs: atMs, untilMs, spare })
  }
  return intervals
}
