import { bytesText, utcText } from '../base/index.ts'

/** Why a placed unit has not started, or cannot continue. */
export type UnitWait = BatchWait | InputWait | SetupWait

/** The progress of an image pull or an environment build, or another obstacle on the node. */
export interface SetupWait {
  readonly activity: string
}

/** The input file being fetched, the bytes received, and the number of files already fetched. */
export interface InputWait {
  readonly file: string
  readonly bytes: number
  readonly fetchedCount: number
}

/** The status of a unit that is pending in a batch system. */
export interface BatchWait {
  readonly system: string
  /** The batch system's own reason, if it gives one. */
  readonly reason?: string
  /** The expected start, in Unix milliseconds. */
  readonly startsAtMs?: number
}

/** Starts the reason of a unit that waits for room in a batch system's queue. */
export const NOT_ACCEPTED = 'not accepted yet'

export function waitText(wait: UnitWait, subject = 'it'): string {
  if ('activity' in wait) return `${subject} is ${wait.activity}`
  if ('file' in wait && wait.file === '.')
    return `${subject} is copying the job's folder: ${bytesText(wait.bytes)} fetched so far`
  if ('file' in wait)
    return `${subject} is fetching input file ${wait.fetchedCount + 1}, ${wait.file}: ${bytesText(wait.bytes)} so far`
  const { system, reason, startsAtMs } = wait
  const why = reason === undefined ? '' : `: ${reason}`
  const until = startsAtMs === undefined ? '' : `, expected to start at ${utcText(startsAtMs)}`
  return `${subject} is queued in ${system}${why}${until}`
}

/** Returns the wait of the unit that will start last, which determines when the job is fully running. */
export function longestOf(waits: readonly UnitWait[]): UnitWait | undefined {
  const startOf = (wait: UnitWait): number => ('system' in wait ? wait.startsAtMs : undefined) ?? Infinity
  const refused = waits.find((wait) => 'system' in wait && wait.reason?.startsWith(NOT_ACCEPTED))
  return refused ?? waits.toSorted((one, other) => startOf(other) - startOf(one))[0]
}
