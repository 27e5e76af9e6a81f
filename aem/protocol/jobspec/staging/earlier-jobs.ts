import { elementIdOf, isJobId, parseElementId, submittedIdOf, type JobId } from '../../base/index.ts'
import { malformedJob, type FieldReader } from '../fields/index.ts'

export const EARLIER_JOBS_MAX = 200
/** Follows an array's id to name the element with the same index as the reading one. */
export const SAME_ELEMENT = '_%a'

/** The labels that link the runs of a job. Any member can read them, so they also tell a worker which results count. */
export const RUN_LABELS = {
  /** Names the job which a rerun and all runs before it repeat. */
  first: 'roost/first-run',
  /** Names the run of which a partial rerun repeats some elements. */
  partOf: 'roost/part-of',
  /** Marks a partial rerun that started without the files of its elements' earlier runs, which it therefore replaces. */
  startsOver: 'roost/starts-over',
  /** Names the directory in which each element of an array gets a directory for all of its results. */
  results: 'roost/results',
} as const

/** Parses `stage.results`: the jobs whose results are applied to the sandbox before a unit starts, oldest first. */
export function readEarlierJobs(stage: FieldReader): { readonly results?: readonly string[] } {
  const value = stage.take('results')
  if (value === undefined) return {}
  const results: unknown[] = [value].flat()
  if (results.length > EARLIER_JOBS_MAX || !results.every(isReference))
    throw malformedJob(['stage', 'results'], `expected a list of at most ${EARLIER_JOBS_MAX} full job ids`)
  return { results }
}

/** Resolves an entry of `stage.results` for an array element. Without one, `SAME_ELEMENT` means the whole array. */
export function earlierJobFor(reference: string, element?: number): JobId {
  if (!reference.endsWith(SAME_ELEMENT)) return reference
  return element === undefined ? submittedIdOf(reference) : elementIdOf(submittedIdOf(reference), element)
}

function isReference(value: unknown): value is string {
  return (
    typeof value === 'string' && (isJobId(value) || parseElementId(value.replace(SAME_ELEMENT, '_0')) !== undefined)
  )
}
