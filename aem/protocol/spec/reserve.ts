import { parseDurationMs } from '../../../overlay/index.ts'
import { parseUtc } from '../base/index.ts'
import { readArrangement, type Arrangement } from './arrangement.ts'
import { malformedJob, type FieldReader } from './field-reader.ts'
import { RESERVE_FOR_MS_MAX, type Span } from './span.ts'

/** What is asked for in place of a program: nodes for a time, for jobs that come later. */
export interface Reserve extends Span, Arrangement {}

/** How long a reservation looks for nodes that others are asking for at the same moment. Where there are none it is refused at once. */
export const RESERVE_TRY_MS = 15_000

/** Fields that a reservation has no use for: it runs nothing. */
const PROGRAM_FIELDS = [
  ...['run', 'array', 'after', 'env', 'limits', 'isolate', 'stage', 'workdir', 'retry', 'on-node-loss'],
  ...['priority', 'queue-timeout', 'reservation', 'spread', 'pack'],
]

/** The field `reserve` of a description; nothing of a job that runs something. */
export function readPassiveView(job: FieldReader): Reserve | undefined {
  const table = job.table('reserve')
  if (!table) return undefined
  const needless = PROGRAM_FIELDS.find((name) => job.take(name) !== undefined)
  if (needless !== undefined) throw malformedJob([needless], 'this field does not apply to a reservation')
  const fromMs = table.quantity('from', parseTime, 'a time in UTC such as `2026-11-22T08:00Z`')
  const forMs = table.quantity(
    'for',
    parseLength,
    `a duration such as \`2h\`, at most ${RESERVE_FOR_MS_MAX / 86_400_000} days`,
  )
  const arrangement = readArrangement(table)
  table.refuseOthers({})
  if (fromMs === undefined || forMs === undefined)
    throw malformedJob(['reserve'], 'a reservation needs a start and a duration: `{ from: ..., for: 2h }`')
  return { fromMs, untilMs: fromMs + forMs, ...arrangement }
}

function parseTime(value: unknown): number | undefined {
  return typeof value === 'string' ? parseUtc(value) : undefined
}

function parseLength(value: unknown): number | undefined {
  const forMs = parseDurationMs(value)
  return forMs === 0 || (forMs ?? 0) > RESERVE_FOR_MS_MAX ? undefined : forMs
}
