import { parseTimeMs, TIME_EXAMPLES } from '../../../lib/terminal/index.ts'
import type { Plain } from '../../../overlay/index.ts'
import { malformedJob, type FieldPath } from '../../protocol/index.ts'

const TIME_FIELDS: ReadonlySet<string> = new Set(['begin', 'deadline', 'reserve.from'])
/** Daemons read this form themselves. It stays as written, so that a repeated submission is the same job. */
const UTC_TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z| UTC)$/

/**
 * Rewrites a job's times in UTC. A local time is resolved here, because the nodes that read the job may be in other
 * zones. Throws `JOB_MALFORMED` for an invalid time.
 */
export function withUtcTimes<Job extends Plain>(value: Job, path: FieldPath = []): Job {
  const field = path.join('.')
  if (typeof value === 'string' && TIME_FIELDS.has(field)) {
    const timeMs = parseTimeMs(value, Date.now())
    if (timeMs === undefined) throw malformedJob(path, `there is no such time; expected ${TIME_EXAMPLES}`)
    return UTC_TIME.test(value) ? value : (new Date(timeMs).toISOString() as Job)
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value) || !['', 'reserve'].includes(field))
    return value
  const entries = Object.entries(value).map(([key, item]: [string, Plain]) => [key, withUtcTimes(item, [...path, key])])
  return Object.fromEntries(entries) as Job
}
