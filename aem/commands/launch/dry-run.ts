import { asRoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { formatJobs, type JobText } from '../../description/index.ts'
import { REPLICATED_STATEMENT_BYTES_MAX, requireSizeLimit } from '../../protocol/index.ts'
import type { Why } from '../../service/index.ts'
import { requestJson, signJob, withFolder, type Submittable } from '../client/index.ts'
import { whyNot } from '../status/index.ts'

/**
 * Prints the jobs as YAML without submitting them, each with a comment on the nodes it would match. Succeeds even if
 * the matches cannot be determined.
 */
export async function showJobs(context: CommandContext, jobs: readonly JobText[]): Promise<void> {
  const { output } = context
  const answers: (Why | undefined)[] = []
  for (const job of jobs) answers.push(await matchesOf(context, job))
  output.document({ jobs: jobs.map(({ raw, notes }, index) => ({ description: raw, notes, matches: answers[index] })) })
  for (const [index, job] of jobs.entries()) {
    if (index > 0) output.line('---')
    const headline = answers[index]?.headline
    if (headline !== undefined) output.line(`# ${headline}`)
    output.line(formatJobs([job], 'yaml').text.trimEnd())
  }
}

/**
 * Throws if the daemon would refuse a job as too large. Without a daemon, the job cannot be signed, so its description
 * alone is compared with the default limit.
 */
export async function checkSize(context: CommandContext, given: Submittable): Promise<void> {
  const job = await withFolder(context, given, { isDryRun: true })
  const limits = await requestJson<{ statementBytesMax: number }>(context, '/limits').catch(() => undefined)
  const signed = await signJob(context, job).catch((thrown: unknown) => {
    if (asRoostError(thrown).code === 'FILE_UNREADABLE') throw thrown
    return undefined
  })
  requireSizeLimit((signed?.statement ?? job.raw) as Plain, limits?.statementBytesMax ?? REPLICATED_STATEMENT_BYTES_MAX)
}

async function matchesOf(context: CommandContext, { raw }: JobText): Promise<Why | undefined> {
  try {
    return await whyNot(context, raw)
  } catch (thrown) {
    context.output.progress(`cannot check for matching nodes: ${asRoostError(thrown).message}`, 'warning')
    return undefined
  }
}
