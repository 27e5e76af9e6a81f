import { asRoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { formatJobs, type JobText } from '../description/index.ts'
import type { Why } from '../service/index.ts'
import { whyNot } from './why.ts'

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

async function matchesOf(context: CommandContext, { raw }: JobText): Promise<Why | undefined> {
  try {
    return await whyNot(context, raw)
  } catch (thrown) {
    context.output.progress(`cannot check for matching nodes: ${asRoostError(thrown).message}`, 'warning')
    return undefined
  }
}
