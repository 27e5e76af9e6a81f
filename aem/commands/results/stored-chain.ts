import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { earlierJobFor, submittedIdOf, type JobDescription } from '../../protocol/index.ts'
import { Journal } from '../../data/results/index.ts'
import { rerunsOf, runsCompletedBy } from '../runs.ts'
import { ownPlan } from './plan.ts'

/**
 * Fits the jobs that a rerun starts from to the stored folder of the job that it repeats. A job is left out of
 * `stage.results` if the folder has its files (changed-results.ts), so each list is right only for the folder that was
 * sent with it.
 */
export async function fitToStoredFolder(
  context: CommandContext,
  original: JobDescription,
  results: readonly string[],
): Promise<string[]> {
  const { directory, results: listed = [] } = original.stage
  const journal = new Journal(context.stateDir, directory ?? '.')
  const fitted: string[] = []
  for (const reference of results) {
    for (const replaced of listed) fitted.push(...(await jobsBehind(context, journal, replaced, reference)))
    fitted.push(reference)
  }
  const inFolder = await jobsInFolder(context, original)
  return [...new Set(fitted)].filter((reference) => !inFolder.has(submittedIdOf(reference)))
}

/**
 * If `rerun` repeats `replaced`, but got the files of its predecessors with a newer folder, returns the jobs that made
 * that folder. They include `replaced`, whose deletions the rerun did not have to repeat.
 */
async function jobsBehind(
  context: CommandContext,
  journal: Journal,
  replaced: string,
  rerun: string,
): Promise<string[]> {
  if (!rerunsOf(context, submittedIdOf(replaced)).includes(submittedIdOf(rerun))) return []
  const [before, now] = await Promise.all([replaced, rerun].map((one) => startedFrom(context, one)))
  const known = new Set(now!.map(submittedIdOf))
  const missing = before!.filter((reference) => {
    const id = submittedIdOf(reference)
    return ![id, ...rerunsOf(context, id)].some((run) => known.has(run))
  })
  if (missing.length === 0) return []
  return journal.hasFetched(submittedIdOf(replaced)) ? [...missing, replaced] : missing
}

/** Returns the predecessors whose files a job got with its folder. */
async function jobsInFolder(context: CommandContext, { after = [], stage }: JobDescription): Promise<Set<string>> {
  const ids = new Set<string>()
  for (const run of after.flatMap(({ job }) => [...runsCompletedBy(context, job), job]))
    for (const reference of [...(await startedFrom(context, run)), run]) ids.add(submittedIdOf(reference))
  for (const reference of stage.results ?? []) ids.delete(submittedIdOf(reference))
  return ids
}

async function startedFrom(context: CommandContext, reference: string): Promise<readonly string[]> {
  const plan = await ownPlan(context, earlierJobFor(reference)).catch((thrown: unknown) => {
    // The grid may have forgotten a run that has been replaced.
    if (asRoostError(thrown).code !== 'JOB_NOT_FOUND') throw thrown
  })
  return plan?.after ?? []
}
