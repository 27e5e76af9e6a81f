import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import {
  hasElement,
  LABELS_COUNT_MAX,
  readDescription,
  RUN_LABELS,
  submittedIdOf,
  type JobFields,
} from '../../protocol/index.ts'
import { Destination, elementOf, Journal } from '../../data/results/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { findJob, shortId, type Submittable } from '../../client/index.ts'
import { partialRerunsOf, runsCompletedBy, runsOfArray } from '../runs.ts'
import { findPlan } from './plan.ts'
import { filesText } from './report.ts'

/**
 * A job's results are its changes to the files that it started with. So a partial rerun replaces the old results of its
 * elements only if it started without them. Otherwise it may have built on them, and the two belong together.
 */

/** Sets or removes the label of a partial rerun that starts over, according to the files that it would now get. */
export function withStartLabel(context: CommandContext, job: Submittable): Submittable {
  const { stage, array, labels: given } = readDescription(job.raw)
  const { [RUN_LABELS.startsOver]: hadLabel, ...labels } = given
  const partOf = labels[RUN_LABELS.partOf]
  const relabelled = (added: JobFields): Submittable => ({
    ...job,
    raw: { ...(job.raw as JobFields), labels: { ...labels, ...added } },
  })
  if (partOf === undefined || !array || !stage.here || Object.keys(labels).length >= LABELS_COUNT_MAX)
    return relabelled({})
  const runs = runsOfArray(context, partOf)
  const continues = stage.results?.some((reference) => runs.includes(submittedIdOf(reference)))
  const directory = stage.directory ?? job.directory ?? '.'
  // A stored folder is that of the run which is repeated.
  const isSent = stage.snapshot
    ? runs[0] !== partOf && hadLabel === undefined
    : filesOf(context, directory, runs, (element) => hasElement(array, element)).length > 0
  return relabelled(continues || isSent ? {} : { [RUN_LABELS.startsOver]: 'true' })
}

export interface CurrentResults {
  /** Lacks the elements that a partial rerun has started over. */
  readonly plan: ResultPlan
  /** All elements that a partial rerun has started. */
  readonly repeatedElements: ReadonlySet<number | undefined>
}

/** Works out which results of an array still count after the partial reruns that this machine knows. */
export async function currentResultsOf(context: CommandContext, plan: ResultPlan): Promise<CurrentResults> {
  const [repeatedElements, replaced] = [new Set<number | undefined>(), new Set<number | undefined>()]
  for (const id of plan.isArray ? partialRerunsOf(context, plan.id) : [])
    try {
      const [{ labels }, { units }] = await Promise.all([findJob(context, id), findPlan(context, id)])
      for (const { element } of units) {
        repeatedElements.add(element)
        if (labels[RUN_LABELS.startsOver]) replaced.add(element)
      }
    } catch (thrown) {
      const { message } = asRoostError(thrown)
      context.output.progress(
        `using the old results of the elements that job ${shortId(id)} repeats: ${message}`,
        'warning',
      )
    }
  return { plan: { ...plan, units: plan.units.filter(({ element }) => !replaced.has(element)) }, repeatedElements }
}

/** Removes the elements that a later run has started, and the runs that have none left. */
export function withNewestElements(runs: readonly ResultPlan[]): ResultPlan[] {
  const newest = new Map(runs.flatMap(({ id, units }) => units.map(({ element }) => [element, id] as const)))
  return runs
    .map((run) => ({ ...run, units: run.units.filter(({ element }) => newest.get(element) === run.id) }))
    .filter(({ units }) => units.length > 0 || runs.length === 1)
}

/** Names the files that were fetched from earlier runs of a partial rerun's elements, and that it has left as they are. */
export function warnOfOldFiles(
  context: CommandContext,
  { id, units, hasEnded, after = [] }: ResultPlan,
  to: string,
): void {
  const runs = runsCompletedBy(context, id)
  // A rerun that continues after a time limit is meant to keep them.
  if (runs.length === 0 || !hasEnded || after.some((reference) => runs.includes(submittedIdOf(reference)))) return
  const elements = new Set(units.map(({ element }) => element))
  const names = filesOf(context, to, runs, (element) => elements.has(element))
  if (names.length > 0)
    context.output.progress(
      `this folder still has ${filesText(names.length, names)} from an earlier run of the elements that job ${shortId(id)} repeats; delete what is outdated`,
      'warning',
    )
}

/** Lists the files in a folder that were fetched from some elements of some runs. */
function filesOf(
  { stateDir }: CommandContext,
  directory: string,
  runs: readonly string[],
  isWanted: (element: number) => boolean,
): string[] {
  const journal = new Journal(stateDir, directory)
  const folder = Destination.forReading(journal.directory)
  return journal
    .fileRecords()
    .filter(({ job, unit }) => runs.includes(submittedIdOf(job)) && isWanted(elementOf(unit) ?? -1))
    .map(({ name }) => name)
    .filter((name) => folder.statsOf(name))
}
