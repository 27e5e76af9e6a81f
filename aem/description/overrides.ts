import { mergeFields, readDescription, type JobFields } from '../protocol/index.ts'
import type { JobText } from './job-text.ts'

/** Applies command-line overrides to a job that was read from a file, and validates the result. */
export function withOverrides(job: JobText, overrides: JobFields = {}): JobText {
  const remaining = Object.entries(overrides).filter(([name]) => !job.consumed?.includes(name))
  if (remaining.length === 0) return job
  const raw = mergeFields(job.raw as JobFields, Object.fromEntries(remaining))
  return { ...job, raw, description: readDescription(raw) }
}
