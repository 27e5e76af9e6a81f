/** A byte range locked by one handle. `until` is exclusive. */
export interface LockedRange {
  readonly from: number
  readonly until: number
  /** An exclusive lock conflicts with every other lock. A shared lock only conflicts with exclusive ones. */
  readonly isExclusive: boolean
}

/** The end offset of a lock that extends to the end of the file, however much the file grows. */
export const LOCK_END = Number.MAX_SAFE_INTEGER

/** Returns a handle's locks with a range added. Replaces any overlap and merges adjacent ranges of the same kind. */
export function locked(ranges: readonly LockedRange[], added: LockedRange): LockedRange[] {
  const merged: LockedRange[] = []
  for (const range of [...unlocked(ranges, added), added].sort((one, other) => one.from - other.from)) {
    const last = merged.at(-1)
    if (last?.until === range.from && last.isExclusive === range.isExclusive)
      merged[merged.length - 1] = { ...last, until: range.until }
    else merged.push(range)
  }
  return merged
}

/** Returns a handle's locks with a range removed. The parts outside the range stay locked. */
export function unlocked(
  ranges: readonly LockedRange[],
  { from, until }: Pick<LockedRange, 'from' | 'until'>,
): LockedRange[] {
  return ranges.flatMap((range) =>
    [
      { ...range, until: Math.min(range.until, from) },
      { ...range, from: Math.max(range.from, until) },
    ].filter((left) => left.from < left.until),
  )
}

/** Returns the first of another handle's locks that conflicts with the requested one. */
export function conflicting(ranges: readonly LockedRange[], wanted: LockedRange): LockedRange | undefined {
  return ranges.find(
    ({ from, until, isExclusive }) => from < wanted.until && wanted.from < until && (isExclusive || wanted.isExclusive),
  )
}
