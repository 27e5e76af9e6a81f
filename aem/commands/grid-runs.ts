import { asRoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { isFinal, LABELS_COUNT_MAX, RUN_LABELS, submittedIdOf, type JobFields } from '../protocol/index.ts'
import type { Job, JobList } from '../service/index.ts'
import { findJob, requestJson, shortId } from '../client/index.ts'
import { recordListedReruns, rerunsOf, type Repetition } from './runs.ts'

/** Links the runs of a job in the grid, with labels, so that each of the member's machines finds them. */

const { first: FIRST_RUN_LABEL, partOf: PART_OF_LABEL } = RUN_LABELS
/** How far the clocks of two controllers may differ. */
const SKEW_MS_MAX = 60 * 60_000

/** Labels a rerun of `past`. */
export function withRunLabels(
  { output }: CommandContext,
  raw: JobFields,
  past: Pick<Job, 'labels'>,
  { id, isPartial }: Repetition,
): JobFields {
  const { [FIRST_RUN_LABEL]: _first, [PART_OF_LABEL]: _part, ...own } = (raw['labels'] ?? {}) as JobFields
  const labels = {
    ...own,
    [FIRST_RUN_LABEL]: past.labels[FIRST_RUN_LABEL] ?? id,
    ...(isPartial && { [PART_OF_LABEL]: id }),
  }
  if (Object.keys(labels).length <= LABELS_COUNT_MAX) return { ...raw, labels }
  output.progress(
    'the job has too many labels to add its own, so your other machines will not find this rerun',
    'warning',
  )
  return { ...raw, labels: own }
}

/** Adds the grid's reruns of a job to this machine's history. Warns if a rerun may be missing. */
export async function learnReruns(context: CommandContext, job: Job): Promise<void> {
  const firstId = job.labels[FIRST_RUN_LABEL] ?? submittedIdOf(job.id)
  const warn = (text: string): void => context.output.progress(text, 'warning')
  const warnOfGap = (why: string): void => {
    if (isFinal(job.state) && job.state !== 'done')
      warn(`job ${shortId(job.id)} ended as ${job.state}, and a rerun from another machine may be missing: ${why}`)
  }
  // The grid may have forgotten the first run.
  const first = firstId === submittedIdOf(job.id) ? job : await findJob(context, firstId).catch(() => undefined)
  const sinceMs = Math.max(0, Math.floor((first?.submittedAtMs ?? 0) - SKEW_MS_MAX))
  const query = new URLSearchParams({ user: job.owner, label: `${FIRST_RUN_LABEL}=${firstId}` })
  let list: JobList
  try {
    list = await requestJson<JobList>(context, `/jobs?all=true&sinceMs=${sinceMs}&${query}`)
  } catch (thrown) {
    return warnOfGap(asRoostError(thrown).message)
  }
  if (!list.isWhole || list.unreached.length > 0) warnOfGap('some jobs are archived, or their nodes did not answer')
  // Any node can list a job that does not exist, and a job chooses the labels of its children.
  const known = new Set([job.id, ...rerunsOf(context, firstId)].map(submittedIdOf))
  const reruns = list.jobs.filter(({ labels, parent }) => labels[FIRST_RUN_LABEL] === firstId && parent === undefined)
  const nodes = new Set([undefined, job.controller, first?.controller])
  const isTrusted = ({ id, reportedBy }: (typeof reruns)[number]): boolean => known.has(id) || nodes.has(reportedBy)
  // A log's control moves to a machine that runs its jobs, and such a machine supplies results anyway.
  if (!reruns.every(isTrusted)) for (const node of await workersOf(context, job.id)) nodes.add(node)
  const { trusted = [], doubtful = [] } = Object.groupBy(reruns, (one) => (isTrusted(one) ? 'trusted' : 'doubtful'))
  for (const { id } of doubtful)
    warn(
      `leaving out job ${shortId(id)}, which a node of another member lists as a rerun of ${shortId(firstId)}; if it is yours, use its id instead`,
    )
  const oldestFirst = trusted.toSorted((one, other) => one.submittedAtMs - other.submittedAtMs)
  recordListedReruns(
    context,
    firstId,
    oldestFirst.map(({ id, labels }) => ({ id, partOf: labels[PART_OF_LABEL] })),
  )
}

async function workersOf(context: CommandContext, id: string): Promise<string[]> {
  const { findPlan } = await (await import('./results/index.ts')).loadResultFiles()
  // Without them, a rerun is left out with a warning.
  const plan = await findPlan(context, id).catch(() => undefined)
  return plan?.units.map(({ node }) => node) ?? []
}

/** Calls `learnReruns` for jobs by id, and skips those that the grid no longer knows. */
export async function learnRerunsOf(context: CommandContext, ids: readonly string[]): Promise<void> {
  for (const id of new Set(ids.map(submittedIdOf))) {
    const job = await findJob(context, id).catch((thrown: unknown) => {
      const { code, message } = asRoostError(thrown)
      if (code !== 'JOB_NOT_FOUND')
        context.output.progress(`cannot look for reruns of job ${shortId(id)}: ${message}`, 'warning')
    })
    if (job) await learnReruns(context, job)
  }
}
