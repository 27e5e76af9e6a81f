import { asRoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime } from '../../../lib/terminal/index.ts'
import { formatJobs, type JobText } from '../../description/index.ts'
import { credentialsOf, REPLICATED_STATEMENT_BYTES_MAX, requirementOf, requireSizeLimit } from '../../protocol/index.ts'
import type { Why } from '../../service/index.ts'
import { requestJson, signJob, withFolder, type Submittable } from '../../client/index.ts'
import { whyNot } from '../status/index.ts'

/** The most searches of the grid for one file. */
const SEARCHES_COUNT_MAX = 50

/**
 * Prints the jobs as YAML without submitting them, each with a comment on the nodes it would match. Succeeds even if
 * the matches cannot be determined.
 */
export async function showJobs(context: CommandContext, jobs: readonly JobText[]): Promise<void> {
  const { output } = context
  const answers = await matchesOf(context, jobs)
  output.document({ jobs: jobs.map(({ raw, notes }, index) => ({ description: raw, notes, matches: answers[index] })) })
  for (const [index, job] of jobs.entries()) {
    if (index > 0) output.line('---')
    const headline = answers[index]?.headline
    if (headline !== undefined) output.line(`# ${inLocalTime(headline)}`)
    output.line(formatJobs([job], 'yaml').text.trimEnd())
  }
}

/**
 * Throws if the daemon would refuse a job as too large. Without a daemon, the job cannot be signed, so its description
 * alone is compared with the default limit.
 */
export async function checkSizes(context: CommandContext, jobs: readonly Submittable[]): Promise<void> {
  const limits = await requestJson<{ statementBytesMax: number }>(context, '/limits').catch(() => undefined)
  for (const given of jobs) {
    const job = await withFolder(context, given, { isDryRun: true })
    const signed = await signJob(context, job).catch((thrown: unknown) => {
      if (['FILE_UNREADABLE', 'CANCELLED'].includes(asRoostError(thrown).code)) throw thrown
      return undefined
    })
    requireSizeLimit(
      (signed?.statement ?? job.raw) as Plain,
      limits?.statementBytesMax ?? REPLICATED_STATEMENT_BYTES_MAX,
    )
  }
}

/** Searches once for each distinct set of requirements, and stops at the first failure. */
export async function matchesOf(
  context: CommandContext,
  jobs: readonly JobText[],
): Promise<readonly (Why | undefined)[]> {
  const answers = new Map<string, Why>()
  const distinct = [...new Map(jobs.map((job) => [searchKey(job), job.raw]))]
  try {
    for (const [key, raw] of distinct.slice(0, SEARCHES_COUNT_MAX)) answers.set(key, await whyNot(context, raw))
    if (distinct.length > SEARCHES_COUNT_MAX)
      context.output.progress(
        `checked for matching nodes for the first ${SEARCHES_COUNT_MAX} of ${distinct.length} sets of requirements`,
        'warning',
      )
  } catch (thrown) {
    const { code, message } = asRoostError(thrown)
    const isRefusedByQueue =
      ['DENIED', 'RECORD_NOT_FOUND'].includes(code) && jobs.some(({ description }) => description.queue)
    if (code === 'CANCELLED' || isRefusedByQueue) throw thrown
    context.output.progress(`cannot check for matching nodes: ${message}`, 'warning')
  }
  return jobs.map((job) => answers.get(searchKey(job)))
}

/** Returns the same text for jobs that differ only in what they run. */
export function searchKey({ description }: JobText): string {
  const {
    name: _name,
    run: _run,
    env: _env,
    labels: _labels,
    after: _after,
    stage: _stage,
    workdir: _workdir,
    ...rest
  } = description
  return JSON.stringify([requirementOf(description), credentialsOf({ description }), rest])
}
