import { parseDurationMs, ACCESS_LIST_BOUNDS } from '../../../overlay/index.ts'
import { readArrangement, type Arrangement } from './arrangement.ts'
import { malformedJob, type FieldReader } from './fields/index.ts'
import { RESERVE_FOR_MS_MAX, type Span } from './span.ts'
import { readInstant } from './start-conditions.ts'

/** A request to reserve nodes for a period, instead of running a program. */
export interface Reserve extends Span, Arrangement {}

/**
 * How long a reservation retries when it races with other requests. If no nodes are available, it is refused at once.
 */
export const RESERVE_TRY_MS = 15_000

/** The fields that do not apply to a reservation. */
const PROGRAM_FIELDS = [
  ...['run', 'array', 'after', 'env', 'limits', 'isolate', 'stage', 'workdir', 'retry', 'on-node-loss'],
  ...['begin', 'deadline', 'hold', 'singleton', 'after-mode', 'kerberos'],
  ...['priority', 'queue', 'queue-timeout', 'reservation', 'spread', 'pack'],
]

/** Parses `reserve`. Returns undefined if it is not set. */
export function readReserve(job: FieldReader): Reserve | undefined {
  const table = job.table('reserve')
  if (!table) return undefined
  const needless = PROGRAM_FIELDS.find((name) => job.take(name) !== undefined)
  if (needless !== undefined) throw malformedJob([needless], 'this field does not apply to a reservation')
  const fromMs = readInstant(table, 'from')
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

/** Parses `allow`. Returns undefined if it names no one. */
export function readAllow(job: FieldReader): readonly string[] | undefined {
  const names = job.texts('allow', ACCESS_LIST_BOUNDS)
  if (names.length === 0) return undefined
  if (job.take('reserve') === undefined && job.take('service') === undefined)
    throw malformedJob(['allow'], 'this field applies only to a service or a reservation')
  return names
}

function parseLength(value: unknown): number | undefined {
  const forMs = parseDurationMs(value)
  return forMs === 0 || (forMs ?? 0) > RESERVE_FOR_MS_MAX ? undefined : forMs
}
