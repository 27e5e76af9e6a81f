import type { Closure } from './closures.ts'
import { minus, plus, type Resources } from './request.ts'

/** Room that somebody has for a time, by whichever clock; the end may be `Infinity`. */
export interface Taken extends Resources {
  readonly fromMs: number
  readonly untilMs: number
}

/** What is left of a node while others have this: piece by piece, in the order of time, from the first of them to the last. */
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
