import type { JobDescription } from './description.ts'
import { resumeOf } from './resume.ts'

/**
 * Returns whether a new job can take up the files of this one once it has run out of time. The results of a job form
 * one tree, so they cannot restore units that each have files of their own. A child cannot be submitted again.
 */
export function canContinue(job: JobDescription): boolean {
  const asksForIt = Boolean(job.resume) || resumeOf(job) !== undefined
  return asksForIt && !job.parent && (job.nodes === 1 || job.tasks !== undefined)
}
