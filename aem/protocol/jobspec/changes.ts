import { shape } from '../../../overlay/index.ts'
import { ELEMENTS_COUNT_MAX } from './arrays/index.ts'
import type { JobDescription } from './description.ts'
import { CORES_MAX, EXPRESSION_CHARS_MAX, PRIORITY_MAX, TIME_LIMIT_MS_MAX } from './limits.ts'
import { tasksPerNode } from './runtime/index.ts'

/** A worker's reason for refusing a time limit before it knows the outcome of the previous one. Clients look for it. */
export const UNSETTLED_UPDATE = 'an earlier update is still being settled; try again in a few seconds'

/** A time limit, or 0 for none. */
export const changedLimit = shape.integer(0, TIME_LIMIT_MS_MAX)

export const changesShape = shape.record({
  timeMs: shape.optional(changedLimit),
  memoryBytes: shape.optional(shape.integer(1)),
  cores: shape.optional(shape.integer(1, CORES_MAX)),
  where: shape.optional(shape.text(EXPRESSION_CHARS_MAX)),
  priority: shape.optional(shape.integer(-PRIORITY_MAX, PRIORITY_MAX)),
  /** The most array elements that run at once, or 0 for any number. */
  atOnce: shape.optional(shape.integer(0, ELEMENTS_COUNT_MAX)),
})
export type JobChanges = ReturnType<typeof changesShape>

/** Everything that an owner has changed since the submission. Each revision replaces the one before. */
export interface Amendment {
  readonly revision: number
  readonly changes: JobChanges
}

export const CHANGE_NAMES: Readonly<Record<keyof JobChanges, string>> = {
  timeMs: 'time limit',
  memoryBytes: 'memory',
  cores: 'cores',
  where: '`where`',
  priority: 'priority',
  atOnce: 'throttle',
}

/** Lists the fields in which two revisions differ. */
export function changedFields(before: JobChanges, after: JobChanges): (keyof JobChanges)[] {
  return (Object.keys(CHANGE_NAMES) as (keyof JobChanges)[]).filter((name) => before[name] !== after[name])
}

/** Returns the effective description of a job, given the one that was submitted. */
export function amend(submitted: JobDescription, { revision, changes }: Amendment): JobDescription {
  const { timeMs, memoryBytes, cores, where, priority, atOnce } = changes
  let job: JobDescription = { ...submitted, revision }
  if (timeMs !== undefined) job = withTimeLimit(job, timeMs)
  if (memoryBytes !== undefined) job = withMemory(job, memoryBytes)
  if (cores !== undefined) job = withCores(job, cores)
  return {
    ...job,
    ...(where !== undefined && { where }),
    ...(priority !== undefined && { priority }),
    ...(atOnce !== undefined && job.array && { array: { indexes: job.array.indexes, ...(atOnce > 0 && { atOnce }) } }),
  }
}

/** Sets the time limit of a description or an order. 0 removes it. */
export function withTimeLimit<Job extends Pick<JobDescription, 'limits'>>(job: Job, timeMs: number): Job {
  const { timeMs: _timeMs, ...others } = job.limits
  return { ...job, limits: { ...others, ...(timeMs > 0 && { timeMs }) } }
}

/** Sets the allocation. A memory limit follows if it was the allocation, or would be below it. */
function withMemory(job: JobDescription, memoryBytes: number): JobDescription {
  const limitBytes = job.limits.memoryBytes
  const follows =
    limitBytes !== undefined && (limitBytes < memoryBytes || limitBytes === (job.memoryBytes ?? limitBytes))
  // The worker then derives Slurm's variable from the allocation.
  const env = Object.fromEntries(Object.entries(job.env).filter(([name]) => !name.startsWith('SLURM_MEM_PER_')))
  return { ...job, env, memoryBytes, ...(follows && { limits: { ...job.limits, memoryBytes } }) }
}

/** Sets the cores of each unit, and divides them among its tasks. */
function withCores(job: JobDescription, cores: number): JobDescription {
  if (!job.tasks) return { ...job, cores }
  const [tasksCount = 1] = tasksPerNode(job.tasks, job.nodes)
  return { ...job, cores, tasks: { ...job.tasks, cores: Math.max(1, Math.floor(cores / tasksCount)) } }
}
