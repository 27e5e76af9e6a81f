import { FieldReader, malformedJob } from './field-reader.ts'

/** A job that must end first, given by id or by its name in the same job file. */
export interface Dependency {
  readonly job: string
  /** The required outcome. `failed` means any final state except `done`. */
  readonly on: 'done' | 'failed' | 'any'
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
  const on = table.text('on', JOB_CHARS_MAX) ?? 'done'
  table.refuseOthers({})
  if (on !== 'done' && on !== 'failed' && on !== 'any')
    throw malformedJob([...path, 'on'], 'expected `done`, `failed` or `any`')
  return { job, on }
}

function checkedName(name: string | undefined, path: readonly (string | number)[]): string {
  if (name === undefined || name === '' || name.length > JOB_CHARS_MAX)
    throw malformedJob(path, 'expected the name or id of a job')
  return name
}
