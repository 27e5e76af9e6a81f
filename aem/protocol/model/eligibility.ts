import { parseElementId, shorten, splitElement, utcText, type JobId } from '../base/index.ts'
import type { Dependency, JobDescription } from '../jobspec/index.ts'
import type { AwaitedState, JobEventPayload } from './events.ts'
import type { JobView } from './job-view.ts'
import { EXIT_CODES } from './outcome.ts'

type WaitingJob = Pick<JobView, 'id' | 'description' | 'awaited' | 'isEligible'>

const ID_CHARS_SHOWN = 10
const OUTCOME_TEXTS: Readonly<Record<Dependency['on'], string>> = {
  done: 'is done',
  corresponding: 'is done',
  failed: 'has failed',
  any: 'has ended',
  started: 'has started',
}

/** Returns the dependencies that the job is still waiting for. */
export function openConditions(view: WaitingJob): readonly Dependency[] {
  return hasMetAlternative(view) ? [] : conditionsOf(view).filter(({ job }) => view.awaited?.[job] === undefined)
}

/** Returns whether the job needs only one of its dependencies, and has it. */
export function hasMetAlternative(view: WaitingJob): boolean {
  return view.description.afterMode === 'any' && conditionsOf(view).some((one) => isMet(one, view) === true)
}

/** Returns whether the job has a begin time or is a singleton, and has not yet been logged as `eligible`. */
export function awaitsEligibility({ id, description, isEligible }: WaitingJob): boolean {
  return (description.beginMs !== undefined || description.singleton === true) && !isEligible && !parseElementId(id)
}

/** Returns the final event for a job whose dependencies can no longer be met. */
export function missedDependency(view: WaitingJob): JobEventPayload | undefined {
  const { afterMode, singleton } = view.description
  const conditions = conditionsOf(view)
  const missed = conditions.filter((one) => isMet(one, view) === false)
  const [first] = missed
  if (!first || (afterMode === 'any' && (singleton || missed.length < conditions.length))) return undefined
  const reason = describeMissed(first, view.awaited![first.job]!)
  return { type: 'ended', state: 'cancelled', exitCode: EXIT_CODES.neverStarted, reason }
}

/** Returns the last Unix time at which a job can start and still meet its deadline, or Infinity. */
export function latestStartMs({ deadlineMs = Infinity, limits }: JobDescription): number {
  return deadlineMs - (limits.timeMs ?? 0)
}

/** Returns the final event for a waiting job that can no longer meet its deadline. */
export function missedDeadline({ description }: WaitingJob, wallMs: number): JobEventPayload | undefined {
  if (description.deadlineMs === undefined || wallMs < latestStartMs(description)) return undefined
  const reason = `it could not start in time for its deadline, ${utcText(description.deadlineMs)}`
  return { type: 'ended', state: 'timeout', exitCode: EXIT_CODES.neverStarted, reason }
}

/** How the reason starts for a job whose input is only in an archive. */
export const RECALL_REASON = 'waiting for a recall from an archive'

export function describeDependency({ job, on, delayMs }: Dependency): string {
  return `${delayMs ? `${delayMs / 1_000} s ` : ''}after job ${abbreviate(job)} ${OUTCOME_TEXTS[on]}`
}

export function describeMissed(dependency: Dependency, state: AwaitedState): string {
  return shorten(
    `dependency not met: it was to start ${describeDependency(dependency)}, but that job ended as ${state}`,
  )
}

/**
 * Returns the dependencies that block the job as a whole. An element has none, because its array waits for them, and
 * an array applies `corresponding` to each element as it starts it.
 */
function conditionsOf({ id, description: { after = [], array }, isEligible }: WaitingJob): readonly Dependency[] {
  if (after.length === 0 || isEligible || parseElementId(id)) return []
  return array ? after.filter(({ on }) => on !== 'corresponding') : after
}

/** Returns undefined while the other job's outcome is unknown. */
function isMet({ job, on }: Dependency, { awaited }: WaitingJob): boolean | undefined {
  const state = awaited?.[job]
  return state && (on === 'any' || on === 'started' || (on === 'failed') !== (state === 'done'))
}

function abbreviate(jobId: JobId): string {
  const { submitted, element } = splitElement(jobId)
  return submitted.slice(0, ID_CHARS_SHOWN) + element
}
