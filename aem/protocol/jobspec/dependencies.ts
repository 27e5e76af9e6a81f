import { parseDurationMs } from '../../../overlay/index.ts'
import { FieldReader, malformedJob } from './fields/index.ts'

export const DEPENDENCY_TYPES = ['done', 'failed', 'any', 'started', 'corresponding'] as const

/** A job or array element to wait for, given by id or by its name in the same job file. */
export interface Dependency {
  readonly job: string
  /**
   * The required outcome. `failed` means any final state except `done`, and `started` includes jobs that ended without
   * starting. `corresponding` lets each element of an array start once the other array's element of that index is done.
   */
  readonly on: (typeof DEPENDENCY_TYPES)[number]
  /** An additional wait after that outcome. */
  readonly delayMs?: number
}

const AFTER_COUNT_MAX = 100
const JOB_CHARS_MAX = 200

/** Parses `after`: one dependency or a list, each a string or `{ job, on }`. */
export function readAfter(description: FieldReader): readonly Dependency[] | undefined {
  const value = description.take('after')
  if (value === undefined) return undefined
  const items = Array.isArray(value) ? value : [value]
  if (items.length > AFTER_COUNT_MAX)
    throw malformedJob(['after'], `a job can depend on at most ${AFTER_COUNT_MAX} others`)
  const conditions = items.map((item: unknown, index) =>
    readCondition(item, Array.isArray(value) ? ['after', index] : ['after']),
  )
  const twice = conditions.findIndex(({ job }, index) => conditions.findIndex((other) => other.job === job) !== index)
  if (twice !== -1) throw malformedJob(['after', twice], `\`${conditions[twice]!.job}\` is listed twice`)
  return conditions.length === 0 ? undefined : conditions
}

function readCondition(item: unknown, path: readonly (string | number)[]): Dependency {
  if (typeof item === 'number') throw malformedJob(path, 'put quotes around a job id that consists of digits')
  if (typeof item === 'string') return { job: checkedName(item, path), on: 'done' }
  const table = FieldReader.of(item, path, 'expected the name or id of a job, or `{ job: ..., on: done }`')
  const job = checkedName(table.text('job', JOB_CHARS_MAX), [...path, 'job'])
  const written = table.text('on', JOB_CHARS_MAX) ?? 'done'
  const delayMs = table.quantity('delay', parseDurationMs, 'a duration such as `10m`')
  table.refuseOthers({})
  const on = DEPENDENCY_TYPES.find((type) => type === written)
  if (!on) throw malformedJob([...path, 'on'], 'expected `done`, `failed`, `any`, `started` or `corresponding`')
  if (delayMs && on === 'corresponding') throw malformedJob([...path, 'delay'], '`corresponding` takes no delay')
  return delayMs ? { job, on, delayMs } : { job, on }
}

function checkedName(name: string | undefined, path: readonly (string | number)[]): string {
  if (name === undefined || name === '' || name.length > JOB_CHARS_MAX)
    throw malformedJob(path, 'expected the name or id of a job')
  return name
}
