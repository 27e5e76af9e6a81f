import {
  childrenOf,
  evaluate,
  functionNames,
  isError,
  nearest,
  parseExpression,
  RoostError,
  type CallNode,
} from '../../overlay/index.ts'
import { malformedJob, type FieldPath, type RemoteFile } from '../protocol/index.ts'
import type { JobText } from './job-text.ts'

// These checks apply to job files only. Daemons must keep accepting the descriptions that they have already stored.

/** Functions whose first argument is a regular expression, and the index of their options argument. */
const PATTERN_OPTIONS_INDEX: ReadonlyMap<string, number> = new Map(
  Object.entries({ regexp: 2, regexpmember: 2, regexps: 3, replace: 3, replaceall: 3, stringlist_regexpmember: 3 }),
)
const PLAUSIBLE_BYTES_MIN = 1024 * 1024

/** Throws `EXPRESSION_MALFORMED` if `where`, `rank` or an alert contains a call that cannot work on any node. */
export function checkCalls({ raw, placed }: JobText): void {
  const { where, rank, alerts } = raw as { where?: unknown; rank?: unknown; alerts?: object }
  const check = (path: FieldPath, text: unknown): void => {
    if (typeof text !== 'string') return
    const functions = functionNames()
    const pending = [parseExpression(text.trimEnd())]
    for (const node of pending) {
      pending.push(...childrenOf(node))
      const problem = node.kind === 'call' ? (nameProblem(node, functions) ?? patternProblem(node)) : undefined
      if (problem) throw placed(new RoostError('EXPRESSION_MALFORMED', problem, { data: { path } }))
    }
  }
  check(['where'], where)
  check(['rank'], rank)
  for (const [name, text] of Object.entries(alerts ?? {})) check(['alerts', name], text)
}

function nameProblem({ name }: CallNode, functions: ReadonlySet<string>): string | undefined {
  if (functions.has(name.toLowerCase())) return undefined
  const guess = nearest(name.toLowerCase(), [...functions])
  return `unknown function \`${name}\`${guess === undefined ? '' : `; did you mean \`${guess}\`?`}`
}

function patternProblem(call: CallNode): string | undefined {
  const optionsIndex = PATTERN_OPTIONS_INDEX.get(call.name.toLowerCase())
  const [pattern] = call.arguments
  if (optionsIndex === undefined || pattern?.kind !== 'literal' || typeof pattern.value !== 'string') return undefined
  const empty = { kind: 'literal', value: '' } as const
  const options = call.arguments[optionsIndex] ?? empty
  if (options.kind !== 'literal') return undefined
  const result = evaluate({ kind: 'call', name: 'regexp', arguments: [pattern, empty, options] })
  return isError(result) ? `cannot use the pattern \`${pattern.value}\`: ${result.reason}` : undefined
}

/** Adds warnings about valid fields that are probably mistakes: sizes without a unit, and no-break spaces in `run`. */
export function withWarnings(job: JobText): JobText {
  const { memoryBytes, limits, run } = job.description
  const notes = [...job.notes]
  const warn = (field: string, text: string): number =>
    notes.push(job.placed(malformedJob(field.split('.'), text)).message)
  const sizes = { memory: memoryBytes, 'limits.memory': limits.memoryBytes, 'limits.disk': limits.diskBytes }
  for (const [field, bytes] of Object.entries(sizes))
    if (bytes && bytes < PLAUSIBLE_BYTES_MIN) warn(field, `this is only ${bytes} bytes; use a unit such as MiB or GiB`)
  if (typeof run === 'string' && run.includes('\u00A0'))
    warn('run', 'the command contains a no-break space (U+00A0), which does not separate words')
  return { ...job, notes }
}

/** Warns if all elements of an array upload to the same file. */
export function withUploadWarnings(job: JobText): JobText {
  const { array, stage } = job.description
  const isShared = ({ name, url }: RemoteFile): boolean =>
    !/\{(?!job\}|unit\})/.test(url.endsWith('/') ? url + name : url)
  const notes = (array ? (stage.upload ?? []) : [])
    .filter(isShared)
    .map(
      ({ name }) =>
        job.placed(malformedJob(['stage', 'upload', name], 'every element of the array overwrites this same file'))
          .message,
    )
  return { ...job, notes: [...job.notes, ...notes] }
}
