import {
  hasUnfetchedResults,
  isFinal,
  newestGroups,
  type ElementGroup,
  type JobState,
} from '../../../../../aem/protocol/index.ts'
import type { Job, JobSummary } from '../../../../../aem/service/index.ts'
import { formatCount } from '../../../lib/format.ts'

/** An array and its partial reruns. */
export interface WholeArray {
  /** Oldest first. */
  readonly runs: readonly JobSummary[]
  /** Each element, in its newest run. */
  readonly groups: readonly RunGroup[]
}

export type RunGroup = ElementGroup & { readonly run: string }

/** A job in a list. If it has `whole`, it stands for all runs of an array, under the id of the first. */
export type ListedJob = JobSummary & { readonly whole?: WholeArray }

/** The first of these that any element has is the state of an array that has ended. */
const WORST_FIRST: readonly JobState[] = ['failed', 'timeout', 'lost', 'cancelled']

export function groupsOfRuns(runs: readonly Pick<Job, 'id' | 'array'>[]): RunGroup[] {
  return newestGroups(runs, ({ array }) => array?.groups ?? []).map((group) => ({ ...group, run: group.run.id }))
}

export function countsOf(groups: readonly ElementGroup[]): Partial<Record<JobState, number>> {
  const counts: Partial<Record<JobState, number>> = {}
  for (const { state, count } of groups) counts[state] = (counts[state] ?? 0) + count
  return counts
}

/** Formats counts as `195 of 200 done, 5 failed`. */
export function progressText(counts: Partial<Record<JobState, number>>): string {
  const { done = 0, failed = 0, timeout = 0, lost = 0, cancelled = 0 } = counts
  const all = Object.values(counts).reduce((sum, count) => sum + count, 0)
  const others = Object.entries({ failed: failed + timeout + lost, cancelled }).filter(([, count]) => count > 0)
  return [
    `${formatCount(done)} of ${formatCount(all)} done`,
    ...others.map(([state, count]) => `${formatCount(count)} ${state}`),
  ].join(', ')
}

/** Describes an array's runs as one job. Its times are those of the newest run that is unfinished, or else of the newest. */
export function asOneJob(whole: WholeArray): ListedJob {
  const { runs, groups } = whole
  const [first, active] = [runs[0]!, runs.findLast(({ state }) => !isFinal(state))]
  const elements = countsOf(groups)
  const state = active?.state ?? WORST_FIRST.find((one) => elements[one]) ?? 'done'
  return {
    ...(active ?? runs.at(-1)!),
    id: first.id,
    name: first.name,
    labels: first.labels,
    unitsCount: first.unitsCount,
    results: (runs.find(hasUnfetchedResults) ?? first).results,
    state,
    status: active?.status ?? state,
    reason: active && active.status !== 'running' ? active.reason : `${progressText(elements)}, in ${runs.length} runs`,
    elements,
    whole,
  }
}

/** Returns the jobs that an action on a listed job applies to: of an array's runs, the unfinished ones. */
export function activeRunsOf(job: ListedJob): readonly JobSummary[] {
  const active = job.whole?.runs.filter(({ state }) => !isFinal(state)) ?? []
  return active.length > 0 ? active : [job]
}
