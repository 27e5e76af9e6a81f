import { parseUtc } from '../base/index.ts'
import type { Dependency } from './dependencies.ts'
import { malformedJob, type FieldReader } from './fields/index.ts'

/** The fields besides `after` that decide when a job may start. Times are Unix milliseconds. */
export interface StartConditions {
  /** The earliest start. */
  readonly beginMs?: number
  /** The job ends unstarted once its time limit no longer fits before this time. */
  readonly deadlineMs?: number
  /** The job is submitted on hold. */
  readonly hold?: true
  /** The job waits for its owner's earlier jobs of the same name. */
  readonly singleton?: true
  /** One of the dependencies is enough, counting `singleton` as one. Default: all are required. */
  readonly afterMode?: 'any'
}

export function readStartConditions(job: FieldReader, after: readonly Dependency[] = []): StartConditions {
  const beginMs = readInstant(job, 'begin')
  const deadlineMs = readInstant(job, 'deadline')
  if ((beginMs ?? 0) > (deadlineMs ?? Infinity)) throw malformedJob(['deadline'], 'this is before the begin time')
  const mode = job.take('after-mode') ?? 'all'
  if (mode !== 'all' && mode !== 'any') throw malformedJob(['after-mode'], 'expected `all` or `any`')
  if (mode === 'any' && after.some(({ on }) => on === 'corresponding'))
    throw malformedJob(['after-mode'], 'a dependency on corresponding elements cannot be one of several alternatives')
  return {
    ...(beginMs !== undefined && { beginMs }),
    ...(deadlineMs !== undefined && { deadlineMs }),
    ...(readFlag(job, 'hold') && { hold: true }),
    ...(readFlag(job, 'singleton') && { singleton: true }),
    ...(mode === 'any' && after.length > 0 && { afterMode: mode }),
  }
}

/** Reads an absolute time in UTC. */
export function readInstant(fields: FieldReader, name: string): number | undefined {
  const parse = (value: unknown): number | undefined => (typeof value === 'string' ? parseUtc(value) : undefined)
  return fields.quantity(name, parse, 'a time in UTC such as `2026-11-22T08:00Z`')
}

function readFlag(job: FieldReader, name: string): boolean {
  const value = job.take(name) ?? false
  if (typeof value !== 'boolean') throw malformedJob([name], 'expected true or false')
  return value
}
