/** Limits on the finished jobs that a controller keeps. The stricter one applies. Active jobs are never removed. */
export interface Retention {
  readonly countMax: number
  readonly ageMaxMs: number
}

export const JOB_RETENTION: Retention = { countMax: 1_000, ageMaxMs: 30 * 24 * 3_600_000 }

export interface Ended<Id> {
  readonly id: Id
  /** Unix time in milliseconds. */
  readonly endedAtMs: number
}

/** Returns the ids that exceed the age or count limit, oldest first. */
export function expired<Id>(ended: readonly Ended<Id>[], retention: Retention, nowMs: number): readonly Id[] {
  const oldestFirst = ended.toSorted((one, other) => one.endedAtMs - other.endedAtMs)
  const excessCount = oldestFirst.length - retention.countMax
  return oldestFirst
    .filter(({ endedAtMs }, index) => index < excessCount || nowMs - endedAtMs > retention.ageMaxMs)
    .map(({ id }) => id)
}
