import type { CommandContext } from '../../../overlay/contract/index.ts'
import { printableLine } from '../../../lib/terminal/index.ts'
import { findJob, jobEnd, shortId } from '../../client/index.ts'
import { awaitBackups } from './finish.ts'

/** `roost wait JOB...`: exits with the status of the first unsuccessful job, in argument order. */
export async function wait(context: CommandContext, names: readonly string[]): Promise<void> {
  // Look up all jobs before waiting, so that a mistyped id is reported at once.
  const found = await Promise.all(names.map((name) => findJob(context, name)))
  const jobs = await Promise.all(
    found.map(async (job) => {
      const { id } = job
      const warn = (text: string): void => context.output.progress(`${shortId(id)}: ${text}`, 'warning')
      const { state, exitCode, reason } = await jobEnd(context, job, warn)
      await awaitBackups(context, id)
      context.output.line(`${shortId(id)} ${state}: ${printableLine(reason)}`)
      return { id, state, exitCode, reason }
    }),
  )
  context.output.document({ jobs })
  context.exit(jobs.find((job) => job.exitCode !== 0)?.exitCode ?? 0)
}
