import { parseDurationMs, shape, type Shape } from '../../../../overlay/index.ts'
import { SIGNAL_NUMBERS, signalName } from '../../base/index.ts'
import { malformedJob, type FieldReader } from '../fields/index.ts'

/** A signal that warns a job of its time limit. */
export interface WarningSignal {
  readonly name: string
  readonly beforeMs: number
  /** `script` is the command's own process. `tasks` are those of `srun`, or all processes of a job without tasks. */
  readonly to: 'script' | 'tasks'
}

/** The longest grace period. It bounds how long a job can delay one that preempts it or is planned to follow it. */
const GRACE_MS_MAX = 15 * 60_000
const BEFORE_MS_DEFAULT = 60_000
const SIGNAL_CHARS_MAX = 64

export const warningSignalShape: Shape<WarningSignal> = shape.record({
  name: signalName,
  beforeMs: shape.integer(),
  to: shape.oneOf('script', 'tasks'),
})

/** Reads `grace`, the time between TERM and KILL, in milliseconds. */
export function readGrace(job: FieldReader): number | undefined {
  const expected = `a duration such as \`30s\`, at most ${GRACE_MS_MAX / 60_000} minutes`
  const graceMs = job.quantity('grace', parseDurationMs, expected)
  if (graceMs !== undefined && graceMs > GRACE_MS_MAX) throw malformedJob(['grace'], `expected ${expected}`)
  return graceMs && Math.round(graceMs)
}

/** Reads `signal`: a mapping, or text as for `sbatch --signal`. */
export function readWarningSignal(job: FieldReader): WarningSignal | undefined {
  const value = job.take('signal')
  if (value === undefined) return undefined
  const table = typeof value === 'object' ? job.table('signal') : undefined
  if (!table) return parseSignal(job.scalar('signal', SIGNAL_CHARS_MAX))
  const name = table.scalar('name', SIGNAL_CHARS_MAX)
  const beforeMs = table.quantity('before', parseDurationMs, 'a duration such as `2m`') ?? BEFORE_MS_DEFAULT
  const to = table.take('to') ?? 'tasks'
  table.refuseOthers({})
  if (to !== 'script' && to !== 'tasks') throw malformedJob(['signal', 'to'], 'expected `script` or `tasks`')
  return { name: nameOf(name), beforeMs: Math.round(beforeMs), to }
}

function parseSignal(text: string): WarningSignal {
  const [, flags = '', name, before] = /^((?:[RB]{1,2}:){0,2})(\w+)(?:@(.+))?$/i.exec(text) ?? []
  const beforeMs = before ? parseDurationMs(/^\d+$/.test(before) ? Number(before) : before) : BEFORE_MS_DEFAULT
  if (name === undefined || beforeMs === undefined)
    throw malformedJob(['signal'], 'expected a signal and the seconds before the time limit: `USR1@60` or `B:USR1@60`')
  return { name: nameOf(name), beforeMs: Math.round(beforeMs), to: /b/i.test(flags) ? 'script' : 'tasks' }
}

function nameOf(text: string): string {
  const wanted = text.toUpperCase().replace(/^SIG/, '')
  const name = Object.keys(SIGNAL_NUMBERS).find((known) => known === wanted || SIGNAL_NUMBERS[known] === Number(text))
  if (name === undefined) throw malformedJob(['signal'], `\`${text}\` is not a signal; use a name such as \`USR1\``)
  return name
}

/** Reads `background`, which says whether processes that outlive the command make it fail. */
export function readBackground(job: FieldReader): 'kill' | undefined {
  const action = job.take('background') ?? 'fail'
  if (action !== 'fail' && action !== 'kill') throw malformedJob(['background'], 'expected `fail` or `kill`')
  return action === 'kill' ? action : undefined
}
