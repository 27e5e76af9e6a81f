import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime, printableLine } from '../../../lib/terminal/index.ts'
import { STRAY_FILES_WARNING } from '../../protocol/index.ts'
import { findJobs, jobEnd, reportInterruptions, shortId } from '../../client/index.ts'
import { awaitBackups, staleItemsOf } from './finish.ts'
import { warnOfLikelyCauses } from './likely-causes.ts'
import { warnOfUnfetched } from './unfetched.ts'

/** The number of jobs whose interruptions are reported. Each costs a request every few seconds. */
const WATCHED_COUNT_MAX = 32

/**
 * `roost wait JOB...`: exits with the status of the first unsuccessful job, in argument order, or with 1 if an array has
 * run over outdated items.
 */
export async function wait(context: CommandContext, names: readonly string[]): Promise<void> {
  // Look up all jobs before waiting, so that a mistyped id is reported at once.
  const found = await findJobs(context, names)
  let isIncomplete = false
  const jobs = await Promise.all(
    found.map(async ({ job, grid }, at) => {
      const { id } = job
      const warn = (text: string): void => context.output.progress(`${shortId(id)}: ${inLocalTime(text)}`, 'warning')
      using _interruptions = at < WATCHED_COUNT_MAX ? reportInterruptions(grid, id, warn) : undefined
      const { state, exitCode, reason } = await jobEnd(grid, job, warn)
      warnOfLikelyCauses(context, id, state)
      // Of the warnings from before the wait, the job has only the latest.
      if (job.warning && !job.warning.text.includes(STRAY_FILES_WARNING)) await warnOfUnfetched(grid, id)
      await awaitBackups(grid, id)
      const stale = job.array && state === 'done' && (await staleItemsOf(grid, id))
      if (stale) context.output.progress(`${stale.message}; ${stale.hint}`, 'warning')
      isIncomplete ||= Boolean(stale)
      context.output.line(`${shortId(id)} ${state}: ${printableLine(inLocalTime(reason))}`)
      if (state === 'failed') await (await import('./missing-hints.ts')).hintAtProgram(grid, id, exitCode)
      return { id, state, exitCode, reason }
    }),
  )
  context.output.document({ jobs })
  context.exit(jobs.find((job) => job.exitCode !== 0)?.exitCode ?? Number(isIncomplete))
}
