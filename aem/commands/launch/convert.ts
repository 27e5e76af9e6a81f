import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { formatJobs, JOB_FORMATS, orderJobs } from '../../description/index.ts'
import { readJobs } from '../job-file.ts'
import { uriMapOf, type StagingOptions } from './staging-options.ts'

/** `roost job convert FILE --to FORMAT`: prints a job file in another format. */
export async function convert(
  context: CommandContext,
  file: string,
  { to, ...options }: StagingOptions & { readonly to: string },
): Promise<void> {
  const format = JOB_FORMATS.find((one) => one === to)
  if (!format) throw new RoostError('USAGE', `--to ${to}: expected one of ${JOB_FORMATS.join(', ')}`)
  const jobs = await readJobs(file, context, { uriMap: uriMapOf(options) })
  orderJobs(jobs)
  const { text, beyond } = formatJobs(jobs, format)
  const { output } = context
  for (const { notes } of jobs) for (const note of notes) output.progress(note, 'warning')
  if (beyond.length > 0)
    output.progress(
      `${format} cannot express ${beyond.join(', ')}; written as roost extensions, which other tools ignore`,
      'warning',
    )
  output.document({ format, text, beyond })
  output.line(text.trimEnd())
}
