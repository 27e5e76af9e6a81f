import { bytesText, utcText } from '../base/index.ts'

/** Why a unit has not begun at its node. */
export type UnitWait = BatchWait | InputWait

/** The input file that is on its way, with what is there of it, and how many came before. */
export interface InputWait {
  readonly file: string
  readonly bytes: number
  readonly fetchedCount: number
}

/** What a batch system says of a unit that it has and that has not begun. */
export interface BatchWait {
  readonly system: string
  /** In its own words; absent where it gives none. */
  readonly reason?: string
  /** Unix time in milliseconds at which it expects to begin it. */
  readonly startsAtMs?: number
}

export function waitText(wait: UnitWait): string {
  if ('file' in wait)
    return `it is fetching input file ${wait.fetchedCount + 1}, ${wait.file}: ${bytesText(wait.bytes)} so far`
  const { system, reason, startsAtMs } = wait
  const why = reason === undefined ? '' : `: ${reason}`
  const until = startsAtMs === undefined ? '' : `, expected to start at ${utcText(startsAtMs)}`
  return `it is queued in ${system}${why}${until}`
}

/** Of several units of one job, the one that begins last: a job is there when all of it is. */
export function longestOf(waits: readonly UnitWait[]): UnitWait | undefined {
  const startOf = (wait: UnitWait): number => ('system' in wait ? wait.startsAtMs : undefined) ?? Infinity
  return waits.toSorted((one, other) => startOf(other) - startOf(one))[0]
}
