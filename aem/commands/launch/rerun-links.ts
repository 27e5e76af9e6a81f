import { asRoostError, RoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isFinal, sandboxFileOf, sandboxUrl, type JobDescription, type JobFields } from '../../protocol/index.ts'
import { findJob, shortId } from '../../client/index.ts'
import type { PastJob } from './past-job.ts'
import { latestRunOf } from './plan.ts'

/**
 * Returns the dependencies of a rerun. Each refers to the latest run of the job that the original waited for, so that a
 * pipeline can be repaired step by step. Throws `CONFLICT` if one can never be met.
 */
export async function dependenciesFor(
  context: CommandContext,
  { after = [], afterMode }: JobDescription,
): Promise<JobFields> {
  const kept: Plain[] = []
  for (const { job: original, on, delayMs } of after) {
    const id = latestRunOf(context, original)
    const job = await findJob(context, id).catch((thrown: unknown) => {
      if (asRoostError(thrown).code !== 'JOB_NOT_FOUND') throw thrown
      context.output.progress(`not waiting for job ${shortId(id)}, which the grid no longer knows`, 'warning')
    })
    if (!job) continue
    if (on === 'done' && afterMode !== 'any' && isFinal(job.state) && job.state !== 'done')
      throw new RoostError('CONFLICT', `the job depends on ${shortId(id)} (${job.name}), which ended as ${job.state}`, {
        hint: `repeat that first with \`roost rerun ${shortId(id)}\`, or add --no-deps`,
      })
    if (id !== original) context.output.progress(`depends on ${shortId(id)}, the rerun of ${shortId(original)}`)
    kept.push({ job: id, on, ...(delayMs && { delay: delayMs / 1_000 }) })
  }
  return kept.length === 0 ? {} : { after: kept, ...(afterMode && { 'after-mode': afterMode }) }
}

/** Returns the inputs that come from other jobs, each from that job's latest run. */
export function linkedFilesFor(context: CommandContext, { stage }: JobDescription): JobFields {
  const linked = (stage.from ?? []).flatMap(({ name, url, sha256 }): [string, Plain][] => {
    const file = sandboxFileOf(url)
    return file ? [[name, { url: sandboxUrl(file, latestRunOf(context, file.job)), ...(sha256 && { sha256 }) }]] : []
  })
  return linked.length === 0 ? {} : { stage: { from: Object.fromEntries(linked) } }
}

/** Lets a job start from the files of its dependencies' reruns, instead of those of the runs that they replace. */
export function withoutStaleResults(context: CommandContext, past: PastJob): PastJob {
  return hasRerunDependency(context, past.description) ? withoutResults(past) : past
}

export function hasRerunDependency(context: CommandContext, { after = [] }: JobDescription): boolean {
  return after.some(({ job }) => latestRunOf(context, job) !== job)
}

/** Removes the earlier jobs whose files a job started with. */
export function withoutResults(past: PastJob): PastJob {
  if (!past.description.stage.results) return past
  const { results: _results, ...rest } = past.raw['stage'] as JobFields
  return { ...past, raw: { ...past.raw, stage: rest } }
}
