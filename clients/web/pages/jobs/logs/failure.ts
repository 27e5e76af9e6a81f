import type { Job } from '../../../../../aem/service/index.ts'
import type { Line } from './log-buffer.ts'

/** Enough for the end of a traceback, and few enough to leave the job's details in view. */
const TAIL_LINES_COUNT = 15

type Unit = Job['units'][number]

/** Leaves out `lost`, because such a job's logs are on a machine that is gone. */
export function hasFailed({ state }: { readonly state: string }): boolean {
  return state === 'failed' || state === 'timeout'
}

/** Returns the unit that failed first, whose failure usually ended the others, or else the first one that ran. */
export function failedUnitOf({ units }: Pick<Job, 'units'>): Unit | undefined {
  const ended = units.filter(({ exit, attempt }) => exit && attempt !== undefined)
  const failed = ended.filter(({ exit }) => exit?.kind !== 'exited' || exit.code !== 0)
  return failed.toSorted((one, other) => (one.endedAtMs ?? Infinity) - (other.endedAtMs ?? Infinity))[0] ?? ended[0]
}

/** Returns the end of a log, without the blank lines that follow it. */
export function lastLines(lines: readonly Line[]): Line[] {
  const end = lines.findLastIndex(({ spans }) => spans.some(({ text }) => text.trim() !== '')) + 1
  return lines.slice(Math.max(0, end - TAIL_LINES_COUNT), end)
}
